"""Member addresses that this node uses in place of those in the Raft log.

The log cannot record a new address while the members cannot reach each other. An
override bridges that time. It is stored, so that it survives a restart, and ends when
the log has a newer address for its member.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from clusterd.daemon.identity import IdentityFileError
from clusterd.host.files import write_atomically
from clusterd.model.names import NodeName
from clusterd.wire.codec import Codec
from clusterd.wire.errors import DecodingError


@dataclass(frozen=True, slots=True, kw_only=True)
class Override:
    """`address` is used for a member whose address in the log is `replaces`."""

    address: str
    replaces: str
    author: str = ""


_CODEC = Codec[Mapping[NodeName, Override]](Mapping[NodeName, Override])


class AddressOverrides:
    """The overrides of this node, in memory and in their file."""

    def __init__(self, file: Path) -> None:
        """Load the file, if there is one. Raises IdentityFileError."""
        self._file = file
        self.active: Mapping[NodeName, Override] = {}
        try:
            self.active = _CODEC.decode(file.read_bytes())
        except FileNotFoundError:
            pass
        except DecodingError as error:
            raise IdentityFileError(
                f"{file} cannot be read ({error}); delete it, start clusterd and repeat"
                " `clusterctl node address`"
            ) from error

    def resolve(self, logged: Mapping[NodeName, str]) -> dict[NodeName, str]:
        """Return the addresses to use for these members."""
        return {
            name: self.active[name].address if name in self.active else address
            for name, address in logged.items()
        }

    def update(
        self, wanted: Mapping[NodeName, str], logged: Mapping[NodeName, str], by: str
    ) -> None:
        """Use the `wanted` addresses from now on. Raises OSError."""
        kept = {k: v for k, v in self.active.items() if k not in wanted}
        added = {
            name: Override(address=address, replaces=logged[name], author=by)
            for name, address in wanted.items()
            if address != logged[name]
        }
        self._store(kept | added)

    def drop_outdated(self, logged: Mapping[NodeName, str], own: NodeName) -> None:
        """Drop what an up-to-date log has superseded. Raises OSError.

        This node knows its `own` address best, so that stays until the log has it.
        """
        self._store(
            {
                name: each
                for name, each in self.active.items()
                if logged.get(name) != each.address
                and (name == own or logged.get(name) == each.replaces)
            }
        )

    def _store(self, overrides: Mapping[NodeName, Override]) -> None:
        if overrides == self.active:
            return
        if overrides:
            write_atomically(self._file, _CODEC.encode(overrides), mode=0o600)
        else:
            self._file.unlink(missing_ok=True)
        self.active = overrides
