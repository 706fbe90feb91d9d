"""Replace node names, user names and addresses for `report --sanitize`."""

import ipaddress
import re
from collections.abc import Iterable

_IPV4 = re.compile(r"(?<![\w.])\d{1,3}(?:\.\d{1,3}){3}(?![\w.]*\w)")
_IPV6 = re.compile(r"(?<![\w:])[0-9a-fA-F]*:[0-9a-fA-F:]*:[0-9a-fA-F]*(?![\w:])")
_MAC = re.compile(r"\b[0-9a-f]{2}(?::[0-9a-f]{2}){5}\b", re.I)


class Pseudonyms:
    """A consistent mapping to pseudonyms, so that files can still be correlated."""

    def __init__(
        self, nodes: Iterable[str], people: Iterable[str], cluster: str
    ) -> None:
        self._names = {
            **{name: f"user{n}" for n, name in enumerate(sorted({*people} - {""}), 1)},
            **({cluster: "cluster"} if cluster else {}),
            **{name: f"node{n}" for n, name in enumerate(sorted(set(nodes)), 1)},
        }
        self._addresses: dict[str, str] = {}

    def apply(self, text: str) -> str:
        """Return the text with all known names and all addresses replaced."""
        text = _MAC.sub("00:00:5e:00:53:00", text)  # For documentation: RFC 7042.
        text = _IPV4.sub(self._address, text)
        text = _IPV6.sub(self._address, text)
        if not self._names:
            return text
        known = "|".join(map(re.escape, sorted(self._names, key=len, reverse=True)))
        return re.sub(
            rf"(?<![\w.-])({known})(?![\w-])", lambda m: self._names[m[1]], text
        )

    def _address(self, found: re.Match[str]) -> str:
        try:
            address = ipaddress.ip_address(found[0])
        except ValueError:
            return found[0]  # A time or a version number.
        if address.is_loopback or address.is_unspecified:
            return found[0]
        number = len(self._addresses) + 1
        shown = f"2001:db8::{number:x}" if address.version == 6 else f"address{number}"
        return self._addresses.setdefault(found[0], shown)
