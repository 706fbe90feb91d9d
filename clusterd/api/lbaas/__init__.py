"""The Octavia v2 object model: validation, edits, documents and queries. No I/O."""
