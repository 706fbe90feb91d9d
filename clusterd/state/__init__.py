"""The replicated state machine: the state, its log commands and `apply`."""
