"""A log with three full members and two remote members."""

from clusterd.model.configuration import Configuration
from clusterd.model.constraint import Location
from clusterd.model.membership import MemberKind
from clusterd.model.names import ConstraintName, NodeName, ResourceName
from clusterd.state.command import AddMember, Admit, Configure, Finalize, IssueToken
from clusterd.state.formats import FORMAT
from tests.unit.state.log import N1, N2, N3, Log, admitted

R1, R2 = NodeName("r1"), NodeName("r2")


def with_remotes(configuration: Configuration) -> Log:
    """Return a log in which all five members are online."""
    log = admitted(N1, N2, N3)
    log.accepted(Finalize(format=FORMAT, version="1"))
    issue = IssueToken(digest="t", expires_wall=9, kind=MemberKind.REMOTE, uses=2)
    log.accepted(issue)
    for name in (R1, R2):
        log.accepted(
            AddMember(
                token_digest=issue.digest,
                node=name,
                address="192.0.2.9:7447",
                version="1",
                key_digest=name,
            )
        )
        log.accepted(Admit(node=name, boot="boot"))
    log.accepted(Configure(text="", configuration=configuration))
    return log


def allow(name: str, node: NodeName) -> Location:
    """Return the constraint that lets a resource run on a remote member."""
    return Location(
        name=ConstraintName(f"{name}-{node}"),
        resource=ResourceName(name),
        node=node,
        score=0,
    )
