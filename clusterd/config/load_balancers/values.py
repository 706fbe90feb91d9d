"""Parse load balancer YAML values: addresses, HTTP names and raw haproxy.cfg lines.

Each `read_*` function returns the canonical value or raises InvalidValueError. All of
them reject control characters, so no value can add a line to HAProxy's file.
"""

import re
import warnings
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_interface

from clusterd.config.schema_load_balancers import PORT_MAX, REDIRECT_STATUSES
from clusterd.config.values import InvalidValueError, read_integer, read_key

TEXT_MAX = 2048
"""Characters in one value or raw line."""

SECRET_PREFIX = "secret:"  # noqa: S105  # Not a password.

_TOKEN = re.compile(r"[A-Za-z0-9!%&*+.^_`|~-]+")
"""RFC 9110 tokens, without `#`, `$` and `'`, which are special to HAProxy."""
_HOST = re.compile(r"[A-Za-z0-9_]([A-Za-z0-9_.-]{0,252})|\[[0-9A-Fa-f:.]+\]")
_DNS_NAME = re.compile(
    r"(?=.{1,253}$)([a-z0-9_][a-z0-9_-]{0,62}\.)+[a-z][a-z0-9-]{0,62}"
)
"""With a dot, so that a resource's name is not taken for one."""
_URL_TEXT = re.compile(r"[!-~]+")
_ENDPOINT = re.compile(r"(?:\[([^\]]*:[^\]]*)\]|([^:\[\]]*))(?::([^:]*))?")
_SECRET_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,126}")
_KEYWORD = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]*")
_QUOTED = re.compile(r"""\\.|"(?:\\.|[^"\\])*"|'[^']*'""")

_HAPROXY_SECTIONS = frozenset(
    {"global", "defaults", "frontend", "backend", "listen", "peers", "resolvers"}
    | {"userlist", "mailers", "program", "http-errors", "ring", "cache", "fcgi-app"}
    | {"log-forward", "log-profile", "crt-store", "traces", "acme", "namespace_list"}
)


def read_line(text: str) -> str:
    """Read non-empty, printable text of one line."""
    if not text.strip():
        raise InvalidValueError("the value is empty", "set a value, or remove the key")
    if not text.isprintable():
        char = next(each for each in text if not each.isprintable())
        found = "a line break" if char in "\r\n" else f"character U+{ord(char):04X}"
        raise InvalidValueError(
            f"the value contains {found}",
            "write printable text on one line; for raw HAProxy configuration, use one"
            " list item per line",
        )
    if len(text) > TEXT_MAX:
        raise InvalidValueError(f"the value is longer than {TEXT_MAX} characters")
    return text


def read_ip(text: str) -> str:
    """Read a unicast IP address that can be bound or connected to without a zone."""
    try:
        ip = ip_address(read_line(text))
    except ValueError as error:
        if isinstance(error, InvalidValueError):
            raise
        raise InvalidValueError(
            f"`{text[:60]}` is not an IP address",
            "write an IPv4 or IPv6 address",
        ) from None
    if isinstance(ip, IPv6Address) and (ip.scope_id or ip.is_link_local):
        raise InvalidValueError(
            f"`{text}` is a link-local address or has a `%interface` suffix",
            "use a global or unique local IPv6 address",
        )
    if ip.is_unspecified or ip.is_multicast or ip == IPv4Address("255.255.255.255"):
        raise InvalidValueError(
            f"`{text}` is not a unicast address", "use the address of a single host"
        )
    mapped = ip.ipv4_mapped if isinstance(ip, IPv6Address) else None
    if mapped is not None:
        raise InvalidValueError(f"`{text}` is an IPv4 address", f"write `{mapped}`")
    return str(ip)


def is_dns_name(text: str) -> bool:
    """Tell whether `text` can be the DNS name of a member."""
    return text.isascii() and _DNS_NAME.fullmatch(text.lower()) is not None


def read_member_host(text: str) -> str:
    """Read an IP address or a DNS name."""
    if is_dns_name(text):
        return text.lower()
    if re.fullmatch("[A-Za-z][A-Za-z0-9_.-]*", text):
        raise InvalidValueError(
            f"`{text[:60]}` is neither an IP address nor a DNS name with a domain",
            "write a name such as `app1.example.org`; for a resource of the cluster,"
            " write `{resource: NAME}`",
        )
    return read_ip(text)


def read_endpoint(text: str) -> tuple[str, int | None]:
    """Read `HOST`, `HOST:PORT`, `[IPv6]` or `[IPv6]:PORT`."""
    found = _ENDPOINT.fullmatch(read_line(text))
    if found is None or "/" in text:
        raise InvalidValueError(
            f"`{text[:60]}` is not of the form IP:PORT",
            'write `192.0.2.1:80`, or `"[2001:db8::1]:80"` with brackets and quotes',
        )
    ip, port = read_member_host(found[1] or found[2]), found[3]
    if port is None:
        return ip, None
    if not re.fullmatch("[0-9]{1,5}", port) or not 1 <= int(port) <= PORT_MAX:
        raise InvalidValueError(
            f"`{port[:40]}` is not a port", f"write a number from 1 to {PORT_MAX}"
        )
    return ip, int(port)


def endpoint_text(ip: str, port: int) -> str:
    """Return `IP:PORT` or `[IPv6]:PORT`."""
    return f"[{ip}]:{port}" if ":" in ip else f"{ip}:{port}"


def read_network(text: str) -> str:
    """Read an IP address or a network without host bits, as `IP/PREFIX`."""
    read_line(text)
    try:
        interface = None if "%" in text else ip_interface(text)
    except ValueError:
        interface = None
    if interface is None:
        raise InvalidValueError(
            f"`{text[:60]}` is not an IP address or network",
            "write networks such as `192.0.2.0/24`, one per list item",
        )
    if interface.ip != interface.network.network_address:
        raise InvalidValueError(
            f"`{text}` has host bits set",
            f"write `{interface.network}` for the network, or `{interface.ip}`",
        )
    return str(interface.network)


def read_secret(text: str) -> str:
    """Read `secret:NAME` and return NAME. Errors never quote a pasted key."""
    name = text.removeprefix(SECRET_PREFIX)
    if name == text or not _SECRET_NAME.fullmatch(name):
        raise InvalidValueError(
            "the value must be `secret:NAME`",
            "store the PEM file with `clusterctl secret set NAME`",
        )
    return name


def read_token(text: str) -> str:
    """Read the name of a header or cookie."""
    if not _TOKEN.fullmatch(read_line(text)):
        raise InvalidValueError(
            f"`{text[:60]}` is not a valid header or cookie name",
            "use letters, digits, `-`, `_` and `.`",
        )
    return text


def read_method(text: str) -> str:
    """Read an HTTP method."""
    if not re.fullmatch("[A-Za-z][A-Za-z-]{0,31}", read_line(text)):
        raise InvalidValueError(
            f"`{text[:60]}` is not an HTTP method", "write `GET`, `HEAD` or `OPTIONS`"
        )
    return text.upper()


def read_host(text: str) -> str:
    """Read a host name without a port."""
    if not _HOST.fullmatch(read_line(text)):
        hint = "write an ASCII name such as `www.example.org`, without scheme or port"
        if text.startswith("*."):
            hint = f"for a wildcard, write `{{test: ends-with, value: {text[1:60]}}}`"
        raise InvalidValueError(f"`{text[:60]}` is not a host name", hint)
    return text


def read_host_header(text: str) -> str:
    """Read a host name with an optional port."""
    read_host(re.sub(":[0-9]{1,5}$", "", read_line(text)))
    return text


def read_path(text: str) -> str:
    """Read an absolute URL path, with an optional query."""
    if not _URL_TEXT.fullmatch(read_line(text)) or not text.startswith("/"):
        raise InvalidValueError(
            f"`{text[:60]}` is not a URL path",
            "start with `/`, and percent-encode spaces and non-ASCII characters",
        )
    return text


def read_url(text: str) -> str:
    """Read the target of a redirect."""
    is_ascii = _URL_TEXT.fullmatch(read_line(text))
    if not is_ascii or not re.match("https?://[^/]|/", text):
        raise InvalidValueError(
            f"`{text[:60]}` is not a URL",
            "start with `https://`, `http://` or `/`, and percent-encode spaces",
        )
    if "%[" in text:
        raise InvalidValueError(
            "HAProxy's placeholders such as `%[path]` are not expanded here",
            "to keep host and path, write `redirect: https`; to keep the path, use"
            " `redirect-prefix`",
        )
    return text


def read_url_prefix(text: str) -> str:
    """Read a URL to which a request's path is appended."""
    if "?" in read_url(text) or "#" in text or not text.strip("/"):
        raise InvalidValueError(
            f"a path cannot be appended to `{text[:60]}`",
            "write a URL without query, such as `https://www.example.org`",
        )
    return text


def read_redirect_status(text: str) -> int:
    """Read the status code of a redirect."""
    if (status := read_integer(text)) not in REDIRECT_STATUSES:
        listed = ", ".join(map(str, REDIRECT_STATUSES))
        raise InvalidValueError(f"{status} is not a redirect", f"use one of {listed}")
    return status


def read_ciphers(text: str) -> str:
    """Read OpenSSL's cipher names; HAProxy checks that it has one of them."""
    if not re.fullmatch(r"[\w!+@=.-]+(:[\w!+@=.-]+)*", read_line(text), re.ASCII):
        raise InvalidValueError(
            f"`{text[:60]}` is not a list of ciphers",
            "separate OpenSSL's names by colons; `openssl ciphers` prints them",
        )
    return text


def read_hsts(text: str) -> str:
    """Read the value of `Strict-Transport-Security` (RFC 6797)."""
    form = "max-age=[0-9]{1,10}(; ?includeSubDomains)?(; ?preload)?"
    if not re.fullmatch(form, read_line(text)):
        raise InvalidValueError(
            f"`{text[:60]}` is not an HSTS policy",
            "write `max-age=SECONDS`, optionally followed by `; includeSubDomains` and"
            " `; preload`",
        )
    return text


def read_subject_field(text: str) -> str:
    """Read the short name of a field of a certificate's subject."""
    if not re.fullmatch("[A-Za-z]{1,40}", read_line(text)):
        raise InvalidValueError(
            f"`{text[:60]}` is not a field of a certificate's subject",
            "write a name such as `CN`, `OU` or `O`",
        )
    return text


def read_statuses(text: str) -> str:
    """Read HTTP status codes and ranges, separated by commas."""
    parts = [each.strip() for each in read_line(text).split(",")]
    for part in parts:
        found = re.fullmatch("([1-5][0-9][0-9])(?:-([1-5][0-9][0-9]))?", part)
        if found is None or (found[2] or found[1]) < found[1]:
            raise InvalidValueError(
                f"`{part[:40]}` is not an HTTP status code or an ascending range",
                'write codes from 100 to 599, such as `200` or `"200-299,401"`',
            )
    return ",".join(parts)


def read_regex(text: str) -> str:
    """Read a regular expression that both Python and PCRE can be expected to take."""
    read_line(text)
    try:
        with warnings.catch_warnings(action="ignore"):  # About `[[:alpha:]]`.
            # As bytes, like HAProxy. Each range of Unicode characters would also take
            # milliseconds to compile.
            re.compile(text.encode())
    except (re.error, OverflowError, RecursionError) as error:
        raise InvalidValueError(
            f"invalid regular expression: {error}",
            "escape special characters with `\\`, and put the regular expression in"
            " single quotes",
        ) from None
    return text


def read_attribute(text: str) -> str:
    """Read the name of a node attribute."""
    return read_key(read_line(text))


def read_raw_line(text: str) -> str:
    """Read a line that stays inside the HAProxy section it is written for."""
    line = read_line(text).strip()
    keyword = line.split()[0].partition("#")[0]
    if keyword in _HAPROXY_SECTIONS:
        raise InvalidValueError(
            f"`{keyword}` would open a new HAProxy section",
            "write only the lines inside a section; for further sections, run a"
            " `clusterd:HAProxy` resource with your own haproxy.cfg",
        )
    # HAProxy resolves quotes, escapes and variables in the keyword too.
    if keyword and not _KEYWORD.fullmatch(keyword):
        raise InvalidValueError(
            "a line under the `haproxy:` key must start with a plain HAProxy keyword",
            "do not quote the keyword; directives such as `.if` are not supported",
        )
    return line


def read_raw_options(text: str) -> str:
    """Read options for a `bind` or `server` line that leave the next ones intact."""
    line = read_line(text).strip()
    if re.search(r"""[#"'\\]""", _QUOTED.sub("", line)):
        raise InvalidValueError(
            "a comment, an open quote or a final `\\` would corrupt the generated"
            " HAProxy line",
            "remove the comment, or close the quote",
        )
    return line
