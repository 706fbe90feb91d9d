"""Format API results as text for the terminal. No I/O."""
