"""The replicated state machine: log commands, `apply`, and read-only views."""
