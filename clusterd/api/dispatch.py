"""List the API method names, at the import path that release 0.1.0 had for them."""

from clusterd.api.handlers import METHODS

ANSWERING = [name for name, method in METHODS.items() if not method.is_streaming]
STREAMING = [name for name, method in METHODS.items() if method.is_streaming]
