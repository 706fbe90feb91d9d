"""Validate a configuration without a daemon."""

from typing import cast

from clusterd.api.responses import DiagnosticDocument, ValidationAnswer
from clusterd.config.loader import load


def validate_text(text: str, file: str) -> ValidationAnswer:
    """Return the same result as `config-validate`, but without checking agents."""
    loaded = load(text, file=file, metadata=None)
    found = [
        cast("DiagnosticDocument", {**each.as_data(), "rendered": each.render()})
        for each in loaded.diagnostics
    ]
    return {"ok": loaded.configuration is not None, "diagnostics": found}
