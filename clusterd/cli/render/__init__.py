"""Convert documents to lines of text. No I/O."""
