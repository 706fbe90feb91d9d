"""Edit configuration text in place, preserving comments and formatting."""
