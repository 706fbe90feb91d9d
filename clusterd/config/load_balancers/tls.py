"""Parse the TLS settings of a load balancer's listeners and pools."""

import re

from clusterd.config.diagnostic import Code
from clusterd.config.load_balancers.values import read_ciphers, read_host, read_secret
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.schema_load_balancers import (
    ALPN_PROTOCOLS,
    CLIENT_TLS,
    MEMBER_TLS,
    TLS_VERSIONS,
)
from clusterd.config.values import InvalidValueError
from clusterd.model.load_balancer import (
    ClientTls,
    ListenerProtocol,
    MemberTls,
    TlsOptions,
)


def read_tls_options(
    entry: MappingReader, prefix: str, protocol: ListenerProtocol
) -> TlsOptions:
    """Read the versions, ciphers and ALPN protocols; `prefix` begins the first keys."""
    hint, key = "remove the key to use the default", f"{prefix}ciphers"
    read_name = _read_http_protocol if protocol is ListenerProtocol.HTTP else _read_alpn
    versions = entry.parsed_list(f"{prefix}versions", _read_version, hint)
    options = TlsOptions(
        versions=tuple(sorted(set(versions))),
        ciphers=entry.parsed(key, read_ciphers) or "",
        alpn=tuple(dict.fromkeys(entry.parsed_list("alpn", read_name, hint))),
    )
    if versions and options.ciphers and set(versions).isdisjoint(options.cipher_lists):
        entry.report.error(
            Code.NO_EFFECT,
            f"none of the ciphers is for {versions[0]}",
            entry.key_span(key),
            "the names of the ciphers for TLS 1.3 start with `TLS_`",
        )
    return options


def read_client_tls(listener: MappingReader) -> ClientTls | None:
    """Read `client-tls`; None if it is absent."""
    if not listener.has("client-tls"):
        return None
    entry = listener.mapping("client-tls", CLIENT_TLS)
    return ClientTls(
        ca=entry.parsed("ca", read_secret) or "",
        crl=entry.parsed("crl", read_secret) or "",
        required=entry.flag("required"),
    )


def read_member_tls(
    pool: MappingReader, protocol: ListenerProtocol
) -> tuple[str, MemberTls]:
    """Read `member-tls`; return the secret with the CA, and the other settings."""
    if not pool.has("member-tls"):
        return "", MemberTls()
    entry = pool.mapping("member-tls", MEMBER_TLS)
    if not (verify := entry.flag("verify")):
        entry.refuse(("ca", "crl"), "`verify: false`", "remove `verify`")
    elif entry.is_valid and not entry.has("ca"):
        entry.report_missing("ca")
    if pool.flag("http2"):
        entry.refuse(("alpn",), "`http2`", "remove one of the two")
    return entry.parsed("ca", read_secret) or "", MemberTls(
        verify=verify,
        name=entry.parsed("name", read_host) or "",
        certificate=entry.parsed("certificate", read_secret) or "",
        crl=entry.parsed("crl", read_secret) or "",
        options=read_tls_options(entry, "", protocol),
    )


def _read_version(text: str) -> str:
    if text not in TLS_VERSIONS:
        raise InvalidValueError(
            f"`{text[:20]}` is not a supported TLS version",
            f"write `{'` or `'.join(TLS_VERSIONS)}`",
        )
    return text


def _read_http_protocol(text: str) -> str:
    if text not in ALPN_PROTOCOLS:
        raise InvalidValueError(
            f"`{text[:40]}` is not a version of HTTP",
            f"write one of {', '.join(ALPN_PROTOCOLS)}",
        )
    return text


def _read_alpn(text: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9/._-]{1,40}", text):
        raise InvalidValueError(f"`{text[:40]}` is not the name of an ALPN protocol")
    return text
