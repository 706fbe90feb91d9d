"""Inspect a running resource to learn how it can be stopped after lease expiry."""
