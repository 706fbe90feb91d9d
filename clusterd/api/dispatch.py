"""The names of the API methods, where the interface check of 0.1.0 imports them."""

from clusterd.api.handlers import METHODS

ANSWERING = [name for name, method in METHODS.items() if not method.is_streaming]
STREAMING = [name for name, method in METHODS.items() if method.is_streaming]
