"""Break what the how-tos tell the user to provide; see README.md."""
