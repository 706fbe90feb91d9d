"""List what a package bundles, as a CycloneDX 1.6 software bill of materials."""

import json
import re
import time
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

_CPE_PRODUCTS = {
    "python": "python:python",
    "openssl": "openssl:openssl",
    "libsqlite": "sqlite:sqlite",
    "libexpat": "libexpat_project:libexpat",
    "libzlib": "zlib:zlib",
    "liblzma": "tukaani:xz",
}
"""The names under which the NVD lists vulnerabilities; it does not know conda's."""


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
        "components": [_entry(each) for each in sorted(components)],
    }
    path.write_text(json.dumps(document, indent=2) + "\n")


def _entry(component: Component) -> dict[str, Any]:
    terms = component.license
    is_spdx = re.fullmatch(r"\S+( (AND|OR|WITH) \S+)*", terms)
    entry = {
        "type": "library",
        "name": component.name,
        "version": component.version,
        "purl": component.purl,
        "licenses": [
            {"expression": terms} if is_spdx else {"license": {"name": terms}}
        ],
        "hashes": [{"alg": "SHA-256", "content": component.sha256}],
    }
    if product := _CPE_PRODUCTS.get(component.name):
        entry["cpe"] = f"cpe:2.3:a:{product}:{component.version}:*:*:*:*:*:*:*"
    return entry
