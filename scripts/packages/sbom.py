"""List what a package bundles, as a CycloneDX 1.6 software bill of materials."""

import json
import re
import time
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple


class Component(NamedTuple):
    """A bundled library; `sha256` is that of the archive from which it came."""

    name: str
    version: str
    purl: str
    license: str
    sha256: str


def wheel_component(installed: Mapping[str, Any]) -> Component:
    """Convert an entry of pip's installation report."""
    metadata = installed["metadata"]
    name = re.sub(r"[-_.]+", "-", metadata["name"]).lower()
    classifiers = (e for e in metadata.get("classifier", ()) if e.startswith("License"))
    terms = (
        metadata.get("license_expression")
        or metadata.get("license", "").partition("\n")[0]
        or next(classifiers, "").rpartition(" :: ")[2]
    )
    return Component(
        name=name,
        version=metadata["version"],
        purl=f"pkg:pypi/{name}@{metadata['version']}",
        license=terms,
        sha256=installed["download_info"]["archive_info"]["hashes"]["sha256"],
    )


def write_sbom(
    path: Path, version: str, epoch: int, components: Iterable[Component]
) -> None:
    """Write the document. It has no serial number, so that a rebuild is identical."""
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {
            "timestamp": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(epoch)),
            "component": {
                "type": "application",
                "name": "clusterd",
                "version": version,
                "licenses": [{"license": {"id": "Apache-2.0"}}],
            },
        },
        "components": [
            {
                "type": "library",
                "name": each.name,
                "version": each.version,
                "purl": each.purl,
                "licenses": [{"license": {"name": each.license}}],
                "hashes": [{"alg": "SHA-256", "content": each.sha256}],
            }
            for each in sorted(components)
        ],
    }
    path.write_text(json.dumps(document, indent=2) + "\n")
