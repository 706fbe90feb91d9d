"""Remove what may be secret from every file of a diagnostic archive.

In the API responses, `report_values` decides on each value that a user has chosen. What
it hides is then searched for in free text. `report_quotes` cuts out what agents said.
"""

import ipaddress
import json
import re
from collections.abc import Collection, Iterable, Mapping
from typing import Any, ClassVar

import yaml

from clusterd.api.protocol import Json
from clusterd.cli.report_quotes import Quotes
from clusterd.cli.report_values import shown_value
from clusterd.host.masking import mask_secrets
from clusterd.model.agent import AgentName
from clusterd.model.credentials import (
    REFERENCE,
    argument_credentials,
    is_secret_name,
    labelled_credentials,
    url_credentials,
)
from clusterd.model.private_fields import (
    Keys,
    is_private_attribute,
    is_private_stored,
    is_private_written,
)
from clusterd.model.secrets import HIDDEN, SecretMasker, secret_with_parts

_PARAMETER_MAPS = ("params", "container")
_VALUE_MAPS = (*_PARAMETER_MAPS, "meta", "extra", "attributes", "labels")
"""The keys of mappings in which a user chooses both the names and the values."""
_VALUE_KEYS = re.compile(
    r"value|command|rejoin.command|rejoin.if|options|tiebreaker|location|expect|data"
)
"""The keys of single values that a user or an agent chooses."""
_HIDDEN_KEYS = re.compile(r"message|description|output|.*digest.*")
"""A digest of the parameters would confirm a guessed password."""
_SENTENCE_KEYS = re.compile(r"text|summary|note")
_REASON_KEYS = re.compile(r"(.*_)?(reason|cause|error|detail|trouble|why)s?")
"""The keys of messages that can quote an agent, or that can begin with its words."""
_JOURNAL_LINE = re.compile(
    r"(\S+ \S+ clusterd[\w-]*\[\d+\]: (?:([a-z-]+): )?(?:lease lost: )?)(.*)"
)
_FILE_DIGEST = re.compile(r"(\bsha256 |\.local-)[0-9a-f]{12,}")
_PLAIN_WORD = re.compile(r"[a-z]{1,13}")
_WORD_LENGTH_MIN = 8
"""Shorter ordinary words, such as `start` or `/api`, are not searched for in text."""
_AUDITED_MESSAGE = re.compile(r"( requested: .*? message=).*")
_IPV4 = re.compile(r"(?<![\w.])\d{1,3}(?:\.\d{1,3}){3}(?![\w.]*\w)")
_IPV6 = re.compile(r"(?<![\w:])[0-9a-fA-F]*:[0-9a-fA-F:]*:[0-9a-fA-F]*(?![\w:])")
_MAC = re.compile(r"\b[0-9a-f]{2}(?::[0-9a-f]{2}){5}\b", re.I)


class _TextDumper(yaml.SafeDumper):
    """Writes what `yaml.BaseLoader` has read, without quoting numbers and flags."""

    yaml_implicit_resolvers: ClassVar[dict[Any, Any]] = {}  # type: ignore[misc]  # Per class.


class ReportMasker:
    """Hides the values in API responses, and masks them in free text.

    If an agent's metadata is unavailable, all of its parameters count as secret.
    """

    def __init__(
        self,
        responses: Mapping[str, Json],
        agents: Any,
        names: Collection[str] = (),
        files: Iterable[str] = (),
    ) -> None:
        """`agents` is the response to the `agents` method, or None.

        `names` are those of the nodes and resources, and `files` the contents of the
        managed files, from which a service may have quoted.
        """
        self._names = names
        self._quotes = Quotes(names)
        self._messages: set[str] = set()
        self._agents = {each["name"]: each for each in (agents or {}).get("agents", ())}
        self._private: set[str] = set()
        self._secrets = {each for text in files for each in _credentials(text)}
        self._words: set[str] = set()
        # The first pass finds the private names. They apply to all resources, because
        # groups and clones pass parameters down.
        for _ in range(2):
            for response in responses.values():
                self._hide(response, (), "")
        values = self._secrets.difference(names)
        # Each node has already masked its journal up to the first blank of a value.
        remnants = {mask_secrets(f"key={each}")[4:] for each in values}
        remnants |= {mask_secrets(f"key: {each}")[5:] for each in values}
        words = self._words.difference(names)
        # In clusterd's sentences, such a word is chance, and `***` would give it away.
        plain = set(filter(_PLAIN_WORD.fullmatch, values | words))
        self._plain_masker = SecretMasker(plain)
        self._masker = SecretMasker((values | remnants) - plain)
        messages = self._messages.difference(names)
        self._word_masker = SecretMasker((words - plain) | messages)

    def mask_text(self, text: str) -> str:
        """Return the output of a program, such as the journal, without secrets."""
        return self._mask_message("\n".join(map(self._cut_line, text.split("\n"))))

    def _cut_line(self, line: str) -> str:
        if (found := _JOURNAL_LINE.fullmatch(line)) is None:
            return self._plain_masker.mask(line)
        origin, kind, text = found.groups()
        return origin + self._quotes.cut_sentence(kind or "", text)

    def _mask_message(self, text: str) -> str:
        """Return free text without known secrets and without what looks like one."""
        text = self._masker.mask(text)
        if " " in text:  # Otherwise it is a name or a keyword.
            text = self._word_masker.mask(text)
        for pattern in (_AUDITED_MESSAGE, _FILE_DIGEST):
            text = pattern.sub(rf"\1{HIDDEN}", text)
        return mask_secrets(text)

    def mask_answer(self, response: Json) -> str:
        """Return an API response as JSON text without secrets."""
        masked = self._mask(self._hide(response, (), ""))
        return json.dumps(masked, indent=1, ensure_ascii=False) + "\n"

    def _mask(self, data: Json) -> Json:
        """Mask all strings, and write each configuration as YAML again."""
        if isinstance(data, str):
            return self._mask_message(data)
        if isinstance(data, list):
            return [self._mask(each) for each in data]
        if not isinstance(data, dict):
            return data
        masked = {key: self._mask(value) for key, value in data.items()}
        if _is_version(data) and not isinstance(masked["text"], str):
            masked["text"] = yaml.dump(
                masked["text"],
                Dumper=_TextDumper,
                allow_unicode=True,
                default_flow_style=None,
                sort_keys=False,
            )
        return masked

    def _hide(self, data: Json, keys: Keys, agent: str) -> Json:
        """Replace the values that are not harmless, and remember them.

        `keys` lead to `data`. The text of a configuration is replaced by its data.
        """
        if isinstance(data, list):
            return [self._hide(each, keys, agent) for each in data]
        if isinstance(data, str):
            return self._hide_text(data, keys) if data else data
        if not isinstance(data, dict):
            return data
        agent = _full_name(data.get("agent")) or agent
        return {key: self._hide_field(data, (*keys, key), agent) for key in data}

    def _hide_field(self, owner: Mapping[str, Json], keys: Keys, agent: str) -> Json:
        key, value = keys[-1], owner[keys[-1]]
        if key == "text" and _is_version(owner):
            return self._hide_configuration(str(value))
        if keys[-3:] == ("api_balancers", "objects", "attributes"):
            return self._hide_octavia_attributes(str(owner["kind"]), str(value))
        if key in _VALUE_MAPS and isinstance(value, dict):
            return self._hide_map(value, agent if key in _PARAMETER_MAPS else "")
        if not isinstance(value, str) or not value or _is_private_field(keys):
            return self._hide(value, keys, agent)
        if key == "cause" and owner.get("author"):  # The author's message.
            return self._hide_text(value, ("message",))
        if _VALUE_KEYS.fullmatch(key):
            name = owner.get("name", "") if key == "value" else key
            return self._hide_value(str(name), value, "")
        parent = keys[-2] if len(keys) > 1 else ""
        kind = str(owner.get("check") or owner.get("kind") or parent)
        if _SENTENCE_KEYS.fullmatch(key) and parent:  # Not the text of `metrics`.
            return self._quotes.cut_sentence(kind, value)
        if _REASON_KEYS.fullmatch(key):
            return self._quotes.cut_reason(kind, value)
        return self._hide_text(value, keys)

    def _hide_text(self, text: str, keys: Keys) -> str:
        key = keys[-1] if keys else ""
        if _is_private_field(keys) or key in ("message", "description"):
            self._secrets.update(_credentials(text))
            # `NAME: VALUE` of a route is stored in two parts.
            whole = (text, re.split("[:=]", text, maxsplit=1)[-1].strip())
            self._messages.update(e for e in whole if len(e) >= _WORD_LENGTH_MIN)
            return HIDDEN
        return HIDDEN if _HIDDEN_KEYS.fullmatch(key) or is_secret_name(key) else text

    def _hide_configuration(self, text: str) -> Json:
        """Parse a text without the schema, because old versions need not be valid.

        Comments are dropped: they may hold former passwords.
        """
        try:
            data = yaml.load(text, Loader=yaml.BaseLoader)  # noqa: S506  # Only strings.
            return self._hide(data, (), "") if isinstance(data, dict) else ""
        except (yaml.YAMLError, ValueError, RecursionError):
            return HIDDEN

    def _hide_octavia_attributes(self, kind: str, text: str) -> str:
        attributes = json.loads(text)
        for name, value in attributes.items():
            is_private = is_private_attribute(kind, name)
            keys = ("message",) if is_private else (name,)
            attributes[name] = self._hide(value, keys, "")
        return json.dumps(attributes, ensure_ascii=False)

    def _hide_map(self, values: Mapping[str, Json], agent: str) -> Json:
        if agent:
            private = self._agents.get(agent, {}).get("private", values)
            # A container passes `agent_NAME` to the agent inside it as NAME.
            self._private.update(private, (f"agent_{name}" for name in private))
        return {name: self._hide_value(name, e, agent) for name, e in values.items()}

    def _hide_value(self, name: str, value: Json, agent: str) -> Json:
        if isinstance(value, dict):  # Such as YAML's `<<`.
            return self._hide_map(value, agent)
        if isinstance(value, list):
            return [self._hide_value(name, each, agent) for each in value]
        if not isinstance(value, str) or not value:
            return value
        is_private = name in self._private or is_secret_name(name)
        if is_private and not value.startswith(REFERENCE):
            self._secrets |= secret_with_parts(value)
            return HIDDEN
        if self._is_choice(agent, name):
            return value
        shown = shown_value(name, value, self._names)
        if shown != value:
            self._secrets.update(
                each for each in _credentials(value) if each not in shown
            )
            # An attribute can be a sentence that `status` must still show.
            words = re.findall(r"[^\s'\"=:;,&?/@]+", value) if agent else ()
            self._words.update(
                e for e in words if len(e) >= _WORD_LENGTH_MIN and e not in shown
            )
        return shown

    def _is_choice(self, agent: str, name: str) -> bool:
        parameters = self._agents.get(agent, {}).get("parameters", ())
        return any(e["name"] == name and e["kind"] == "select" for e in parameters)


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


def _credentials(text: str) -> set[str]:
    return {
        each
        for line in text.splitlines()
        for find in (labelled_credentials, url_credentials, argument_credentials)
        for each in find(line)
    }


def _is_private_field(keys: Keys) -> bool:
    """Tell whether the keys lead to a private field of a load balancer."""
    if "load_balancers" in keys:
        return is_private_stored(keys)
    return keys[:1] == ("load-balancers",) and is_private_written(
        tuple(each for each in keys if each != "<<")
    )


def _is_version(data: Mapping[str, Json]) -> bool:
    return "version" in data and "author" in data and "text" in data


def _full_name(agent: Json) -> str:
    if isinstance(agent, dict):
        parts = (str(agent.get(key, "")) for key in ("standard", "provider", "type"))
        return str(AgentName(*parts))
    try:
        return str(AgentName.parse(agent)) if isinstance(agent, str) and agent else ""
    except ValueError:
        return str(agent)
