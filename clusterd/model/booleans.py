"""The spellings of true and false in a configuration, a CIB or an attribute."""

BOOLEANS = {
    **dict.fromkeys(("true", "on", "yes", "y", "1"), True),
    **dict.fromkeys(("false", "off", "no", "n", "0"), False),
}
"""By lower-case text (INP-10)."""
