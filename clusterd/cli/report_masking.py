"""Remove secrets from every file of a diagnostic archive."""

import ipaddress
import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from clusterd.api.protocol import Json
from clusterd.config.redaction import PARAMETER_KEYS, PRIVATE_FIELD, ConfigurationText
from clusterd.host.masking import mask_secrets
from clusterd.model.agent import AgentName
from clusterd.model.private_fields import Keys, is_private_attribute, is_private_stored
from clusterd.model.secrets import (
    HIDDEN,
    SecretMasker,
    is_secret,
    is_secret_name,
    secret_values,
)

_PRIVATE_LENGTH_MIN = 8
"""Shorter private fields, such as `/api`, are not searched for in free text."""
_IPV4 = re.compile(r"(?<![\w.])\d{1,3}(?:\.\d{1,3}){3}(?![\w.]*\w)")
_IPV6 = re.compile(r"(?<![\w:])[0-9a-fA-F]*:[0-9a-fA-F:]*:[0-9a-fA-F]*(?![\w:])")
_MAC = re.compile(r"\b[0-9a-f]{2}(?::[0-9a-f]{2}){5}\b", re.I)


class ReportMasker:
    """Finds the secrets in API responses, then masks them there and in free text.

    If an agent's metadata is unavailable, all of its parameters count as secret.
    """

    def __init__(self, responses: Mapping[str, Json], agents: Json) -> None:
        """`agents` is the response to the `agents` method, or None."""
        found = [
            each for response in responses.values() for each in _parameters(response)
        ]
        in_balancers: list[str] = []
        for response in responses.values():
            _hide_private_fields(response, (), in_balancers.append)
        found += [("", PRIVATE_FIELD, each) for each in in_balancers]
        private = _private_parameters(agents)
        self._private: set[str] = set()
        for agent, name, _ in found:
            # Names apply to all resources: groups and clones pass parameters down.
            self._private |= private.get(agent, set())
            if agent and agent not in private:
                self._private.add(name)
        # A container passes `agent_NAME` to the agent inside it as NAME.
        self._private |= {f"agent_{name}" for name in self._private}
        values = {
            secret
            for _, name, value in found
            if name != PRIVATE_FIELD or len(value) >= _PRIVATE_LENGTH_MIN
            for secret in secret_values({name: value}, self._private)
        }
        # Each node has already masked its journal up to the first blank of a value.
        remnants = {mask_secrets(f"key={each}")[4:] for each in values}
        remnants |= {mask_secrets(f"key: {each}")[5:] for each in values}
        self._masker = SecretMasker(values | remnants)

    def mask_text(self, text: str) -> str:
        """Return free text without known secrets and without what looks like one."""
        return mask_secrets(self._masker.mask(text))

    def mask_answer(self, response: Json) -> str:
        """Return an API response as JSON text without secrets."""
        hidden = _hide_private_fields(response, (), lambda _: None)
        return json.dumps(self._mask(hidden), indent=1, ensure_ascii=False) + "\n"

    def _mask(self, data: Json) -> Json:
        if isinstance(data, str):
            return self.mask_text(data)
        if isinstance(data, list):
            return [self._mask(each) for each in data]
        if isinstance(data, dict):
            return {key: self._mask_field(data, key) for key in data}
        return data

    def _mask_field(self, data: Mapping[str, Json], key: str) -> Json:
        value = data[key]
        if key in PARAMETER_KEYS and isinstance(value, dict):
            return {
                name: HIDDEN if self._is_hidden(name, str(text)) else self._mask(text)
                for name, text in value.items()
            }
        if not isinstance(value, str) or not value:
            return self._mask(value)
        if key == "text" and _is_version(data):
            return self._masker.mask(ConfigurationText(value).redact(self._is_hidden))
        # A digest of the parameters would confirm a guessed password.
        return HIDDEN if "digest" in key or is_secret_name(key) else self._mask(value)

    def _is_hidden(self, name: str, value: str) -> bool:
        return is_secret(name, value, self._private)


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


def _hide_private_fields(data: Json, keys: Keys, seen: Callable[[str], None]) -> Json:
    """Mask the private fields of stored load balancers, and pass each to `seen`."""
    if isinstance(data, list):
        return [_hide_private_fields(each, keys, seen) for each in data]
    if isinstance(data, dict) and keys[-2:] == ("api_balancers", "objects"):
        attributes = json.loads(str(data.get("attributes", "{}")))
        for name, value in attributes.items():
            if is_private_attribute(str(data["kind"]), name):
                seen(value)
                attributes[name] = HIDDEN
        return {**data, "attributes": json.dumps(attributes, ensure_ascii=False)}
    if isinstance(data, dict):
        return {k: _hide_private_fields(v, (*keys, k), seen) for k, v in data.items()}
    if isinstance(data, str) and "load_balancers" in keys and is_private_stored(keys):
        seen(data)
        return HIDDEN
    return data


def _is_version(data: Mapping[str, Json]) -> bool:
    return "version" in data and "author" in data and isinstance(data.get("text"), str)


def _parameters(data: Json, agent: str = "") -> Iterator[tuple[str, str, str]]:
    """Yield agent, name and value of all parameters, also in configuration texts."""
    if isinstance(data, list):
        for item in data:
            yield from _parameters(item, agent)
    if not isinstance(data, dict):
        return
    if _is_version(data):
        for written, name, text in ConfigurationText(str(data["text"])).parameters():
            yield _full_name(written), name, text
    agent = _full_name(data.get("agent")) or agent
    for key, value in data.items():
        if key in PARAMETER_KEYS and isinstance(value, dict):
            yield from ((agent, name, str(text)) for name, text in value.items())
        else:
            yield from _parameters(value, agent)


def _full_name(agent: Json) -> str:
    if isinstance(agent, dict):
        parts = (str(agent.get(key, "")) for key in ("standard", "provider", "type"))
        return str(AgentName(*parts))
    try:
        return str(AgentName.parse(agent)) if isinstance(agent, str) and agent else ""
    except ValueError:
        return str(agent)


def _private_parameters(agents: Any) -> dict[str, set[str]]:
    """Return the private parameter names of each agent that has usable metadata."""
    return {
        agent["name"]: set(agent["private"])
        for agent in (agents["agents"] if agents else ())
        if "private" in agent  # An older daemon does not send it.
    }
