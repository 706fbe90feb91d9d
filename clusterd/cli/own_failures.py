"""Select the failures during a wait that count against the command that waited.

The history does not record causes. A failure counts unless the command names neither
its resource nor the node that it should have left, and one of these holds:

- The same operation of that instance had failed before the change: this is a retry.
- A recurring monitor found the fault before anything was done to the resource. The
  recovery from it does not count either.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence

from clusterd.state.documents import HistoryDocument, ResourceDocument
from clusterd.views.legacy_text import entry_operation, entry_subjects

_RESULTS = ("failed", "started", "stopped", "promoted", "demoted", "reloaded")


def own_failures(
    events: Sequence[HistoryDocument],
    earlier: Iterable[HistoryDocument],
    names: Collection[str],
) -> Iterator[HistoryDocument]:
    """Yield the failed `events` that count; `earlier` is the history before them."""
    last = {_task(e): e["kind"] for e in earlier if e["kind"] in _RESULTS}
    retried = {task for task, kind in last.items() if kind == "failed"}
    touched: set[str] = set()
    independent: set[str] = set()
    for each in events:
        instance, operation = task = _task(each)
        if each["kind"] == "failed":
            is_recurring = operation == "monitor" and not each["transition"]
            if is_recurring and instance not in touched:
                independent.add(instance)
            is_retry = task in retried and not is_recurring
            is_named = instance.partition(":")[0] in names or (
                operation == "stop" and each["node"] in names
            )
            if is_named or not (is_retry or instance in independent):
                yield each
        elif each["kind"] in _RESULTS:
            retried.discard(task)
            touched.add(instance)
        elif each["kind"] == "decided":
            touched.update(entry_subjects(each)[:1])


def _task(entry: HistoryDocument) -> tuple[str, str]:
    return entry["resource"], entry_operation(entry)


def with_parts(names: Iterable[str], resources: Iterable[ResourceDocument]) -> set[str]:
    """Add what these groups and clones contain, and the proxies of load balancers."""
    # Deferred: only a wait with failures needs the model.
    from clusterd.model.load_balancer import LoadBalancer  # noqa: PLC0415
    from clusterd.model.names import ResourceName  # noqa: PLC0415

    found = set(names)
    found |= {LoadBalancer(name=ResourceName(e), addresses=()).proxy for e in found}
    queue = [(each, False) for each in resources]
    for document, is_inside in queue:  # The list grows.
        name = document["name"].partition(":")[0]
        if is_inside:
            found.add(name)
        queue += [(each, name in found) for each in document["members"]]
    return found
