"""The JSON-lines API: protocol, clients, servers and method handlers."""
