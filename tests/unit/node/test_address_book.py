"""`AddressBook`: names and addresses by Raft ID."""

from clusterd.model.membership import Member
from clusterd.model.names import NodeName
from clusterd.node.address_book import AddressBook

N1, N2 = NodeName("n1"), NodeName("n2")


def _member(name: NodeName, raft_id: int, address: str) -> Member:
    return Member(name=name, raft_id=raft_id, address=address)


def test_seeds_are_known_before_the_log() -> None:
    address_book = AddressBook({1: (N1, "n1:1")})

    assert address_book.name(1) == N1
    assert address_book.addresses([1]) == {N1: "n1:1"}


def test_log_overrides_seed_address() -> None:
    address_book = AddressBook({1: (N1, "n1:1")})

    address_book.update([_member(N1, 1, "n1:2")])

    assert address_book.addresses([1]) == {N1: "n1:2"}


def test_removed_member_is_still_known() -> None:
    address_book = AddressBook({})
    address_book.update([_member(N1, 1, "n1:1"), _member(N2, 2, "n2:1")])

    address_book.update([_member(N1, 1, "n1:1")])

    assert address_book.name(2) == N2


def test_unknown_id_has_no_name_or_address() -> None:
    address_book = AddressBook({})

    assert address_book.name(9) is None
    assert address_book.addresses([9, 9]) == {}
