"""A format 2 log with one exclusive resource, for tests of its protection."""

from dataclasses import replace

from clusterd.model.configuration import Configuration
from clusterd.model.resource import Meta, OperationSpec
from clusterd.state.command import Configure, Finalize, Intend
from clusterd.state.formats import FORMAT_2
from clusterd.state.held_resources import guard_rules, held_resources
from clusterd.state.protection import verifications
from tests.unit.state.log import DB, N1, N2, N3, a_primitive, admitted


def configure(log, release=None, declared="", stop=5.0, **meta):
    db = replace(
        a_primitive(DB),
        meta=Meta(release=release, **meta),
        declared_release=declared,
        operations=(OperationSpec(name="stop", timeout=stop),),
    )
    return log.put(Configure(text="", configuration=Configuration(resources=(db,))))


def finalized(**settings):
    log = admitted(N1, N2, N3)
    log.accepted(Finalize(format=FORMAT_2, version="1"))
    configure(log, **settings)
    log.probe(DB)
    return log


def running(evidence, **settings):
    """Return a log in which `db` runs on n2 with this evidence."""
    log = finalized(**settings)
    start = log.order(N2, "start", DB, agent="ocf:test:Dummy", digest="d")
    log.answer(start, evidence=evidence, evidence_detail="unit db.service")
    return log


def verify(log):
    """Dispatch the probe that the coordinator would dispatch."""
    (probe,) = verifications(log.state)
    probe = replace(probe, operation_id=f"probe-{log.state.index}")
    log.accepted(Intend(operations=(probe,)))
    return probe


def views(log):
    """Return the class that the coordinator waits for, and the guard's rule."""
    return held_resources(log.state, N2)[DB].value, guard_rules(log.state, N2)[DB].value
