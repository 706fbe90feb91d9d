"""Build the manual as a website; see docs/decisions/docs-sphinx.md."""
