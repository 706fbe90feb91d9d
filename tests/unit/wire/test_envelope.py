"""Version prefixes, and compatibility between adjacent versions."""

from dataclasses import dataclass

import pytest

from clusterd.wire.envelope import Envelope, Version
from clusterd.wire.errors import DecodingError, UnsupportedVersionError


@dataclass(frozen=True, slots=True)
class Old:
    """The type in the current version."""

    a: int


@dataclass(frozen=True, slots=True)
class New:
    """The type in the next minor version."""

    a: int
    b: int = 0


def envelope(kind: type, minor: int = 0) -> Envelope[object]:
    """Make the envelope of version 1.`minor`."""
    version = Version(1, minor)
    return Envelope(kind, subject="a thing", version=version)


def test_version_precedes_the_json() -> None:
    assert envelope(Old, 3).pack(Old(1)) == b'1.3 {"a":1}'


def test_newer_version_reads_older_data() -> None:
    packed = envelope(Old).pack(Old(1))

    assert envelope(New, 1).unpack(packed) == New(1, 0)


def test_older_version_reads_newer_data_with_unused_fields() -> None:
    packed = envelope(New, 1).pack(New(1))

    assert envelope(Old).unpack(packed) == Old(1)


def test_used_new_field_raises_unsupported_version() -> None:
    packed = envelope(New, 1).pack(New(1, 2))

    with pytest.raises(UnsupportedVersionError, match=r"a thing has format 1\.1"):
        envelope(Old).unpack(packed)


def test_unknown_field_in_the_same_version_raises_decoding_error() -> None:
    with pytest.raises(DecodingError, match="no field `b`"):
        envelope(Old).unpack(b'1.0 {"a":1,"b":2}')


def test_other_major_version_is_rejected_with_a_hint() -> None:
    with pytest.raises(UnsupportedVersionError) as caught:
        envelope(Old).unpack(b'2.0 {"a":1}')

    assert str(caught.value) == (
        "a thing has format 2.0, but this clusterd version reads 1.0 to 1.0; hint: run"
        " the newer clusterd version on this node"
    )


@pytest.mark.parametrize("data", [b"", b'{"a":1}', b"1.0", b'1.0{"a":1}', b"x" * 99])
def test_data_without_a_version_is_rejected(data: bytes) -> None:
    with pytest.raises(DecodingError, match="has no format version prefix"):
        envelope(Old).unpack(data)
