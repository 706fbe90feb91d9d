"""Compatibility module: keeps release 0.1.0's lists of API method names importable.

It dispatches no requests.
"""

from clusterd.api.handlers import METHODS

ANSWERING = [name for name, method in METHODS.items() if not method.is_streaming]
STREAMING = [name for name, method in METHODS.items() if method.is_streaming]
