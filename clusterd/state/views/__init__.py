"""Read-only views that build the JSON documents for users from the state."""
