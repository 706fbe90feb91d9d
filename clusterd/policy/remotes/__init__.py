"""Split the scheduler's input, so that it does not grow with the remote members."""
