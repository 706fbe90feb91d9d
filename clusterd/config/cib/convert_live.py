"""Adapt the secrets and fence devices of an imported CIB to run under clusterd.

The other converters preserve the scheduler's input. This step rewrites what Pacemaker's
executor and fencer interpret (secrets, fence devices), and reports what is scheduled
alike but does not behave alike.
"""

from collections.abc import Container, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import TypeVar

from clusterd.config.cib.convert_databases import report_unsafe_databases
from clusterd.config.import_report import ImportReport
from clusterd.config.live_bundles import unsupported_reason
from clusterd.config.live_clones import anonymous_reason
from clusterd.config.refused_agents import COROSYNC_HINT, lock_manager_users, refusals
from clusterd.model.agent import LINUX_HA_BRIDGE
from clusterd.model.cib import Expression, Rule
from clusterd.model.configuration import (
    Configuration,
    NodeKind,
    NodeSettings,
)
from clusterd.model.constraint import Constraint, RuledLocation
from clusterd.model.fence_checks import device_faults
from clusterd.model.resource import (
    Bundle,
    Clone,
    Group,
    Primitive,
    Resource,
    primitives_of,
)

R = TypeVar("R", bound=Resource)

_CIB_SECRET = "lrm://"  # noqa: S105  # The placeholder that `cibsecret` writes.
_OBSCURED = "******"
_DRBD_FENCE = "drbd-fence-by-handler"
_SECRETS = "/var/lib/pacemaker/lrm/secrets"
_NATIVE_AGENTS = {
    "external/ipmi": "fence_ipmilan",
    "ipmilan": "fence_ipmilan",
    "external/libvirt": "fence_virsh",
    "external/vcenter": "fence_vmware_rest",
    "external/riloe": "fence_ilo",
    "external/ec2": "fence_aws",
    "apcmastersnmp": "fence_apc_snmp",
    "external/rackpdu": "fence_apc_snmp",
}
"""The fence agent for the same hardware as a Linux-HA plugin."""

_AGENT_SETUP = {
    "drbd": "if drbd.conf names the crm-fence-peer and crm-unfence-peer handlers, put"
    " `PATH=/var/lib/clusterd/tools:$PATH` before each command, so that they find"
    " clusterd's cibadmin",
}
"""What an agent needs besides the imported configuration."""

_BOOKKEEPING = frozenset(
    {"dc-version", "cluster-infrastructure", "last-lrm-refresh"}
    | {"expected-quorum-votes"}
)
"""Properties that Pacemaker and its tools write for themselves."""

_DAEMON_OPTIONS = frozenset(
    {"cluster-delay", "dc-deadtime", "election-timeout", "shutdown-escalation"}
    | {"join-integration-timeout", "join-finalization-timeout", "cluster-ipc-limit"}
    | {"pe-error-series-max", "pe-warn-series-max", "pe-input-series-max"}
)
"""Properties that tune Pacemaker's own daemons and protocols."""

_UNSUPPORTED_OPTIONS = {
    "migration-limit": ("-1",),
    "transition-delay": ("0", "0s"),
    "enable-acl": ("false", "no", "off", "0"),
    "load-threshold": (),
    **dict.fromkeys(("fence-reaction", "fencing-reaction"), ()),
    **dict.fromkeys(("stonith-max-attempts", "fencing-max-attempts"), ()),
    **dict.fromkeys(
        ("stonith-watchdog-timeout", "fencing-watchdog-timeout"), ("0", "0s")
    ),
}
"""Pacemaker properties that clusterd lacks, with the values that turn them off."""


def adapt(
    configuration: Configuration, lines: Mapping[str, int], report: ImportReport
) -> Configuration:
    """Return the adapted configuration. `lines` maps ids and options to CIB lines."""
    configuration = _without_lifted_fences(configuration, lines, report)
    adapter = _Adapter(lines, report)
    adapter.report_properties(configuration)
    adapter.report_resources(configuration)
    report_unsafe_databases(configuration, lines, report)
    resources = tuple(adapter.resource(each) for each in configuration.resources)
    scores = _promotion_scores(configuration)
    nodes = tuple(adapter.node(each, scores) for each in configuration.nodes)
    adapted = replace(configuration, resources=resources, nodes=nodes)
    adapter.report_nodes(configuration)
    for each in device_faults(adapted):
        report.refused(lines.get(each.device, 0), f"{each.text}; {each.hint}")
    return adapted


def _without_lifted_fences(
    configuration: Configuration, lines: Mapping[str, int], report: ImportReport
) -> Configuration:
    """Drop the constraints of DRBD's fence handler that allow every node.

    DRBD 9 leaves them after a resync, and the handler must be able to change them.
    """
    nodes = {each.name for each in configuration.nodes}
    kept = []
    for each in configuration.constraints:
        if each.name.startswith(_DRBD_FENCE) and nodes and nodes <= _exempt_nodes(each):
            text = f"`{each.name}` removed: this DRBD fencing constraint bans no node"
            report.changed(lines.get(each.name, 0), text)
        else:
            kept.append(each)
    return replace(configuration, constraints=tuple(kept))


def _exempt_nodes(constraint: Constraint) -> set[str]:
    """Return the nodes that `#uname ne NODE` excepts from a location's rule."""
    when = constraint.when if isinstance(constraint, RuledLocation) else None
    tests = (
        when.conditions
        if isinstance(when, Rule) and when.boolean_op != "or"
        else (when,)
    )
    return {
        each.value or ""
        for each in tests
        if isinstance(each, Expression)
        and (each.attribute, each.operation) == ("#uname", "ne")
    }


def _promotion_scores(configuration: Configuration) -> set[str]:
    """Return `master-NAME` for the clones that run with named instances."""
    return {
        f"master-{each.child.name}"
        for each in configuration.resources
        if isinstance(each, Clone)
        and each.lacks_named_instances
        and not anonymous_reason(each, configuration)
    }


@dataclass(frozen=True, slots=True)
class _Adapter:
    lines: Mapping[str, int]
    report: ImportReport

    def _line(self, name: str) -> int:
        return self.lines.get(name, 0)

    def node(self, node: NodeSettings, scores: Container[str]) -> NodeSettings:
        """Rename the promotion scores of unique instances: `web:0` runs as `web-0`."""
        attributes = {}
        for name, value in node.attributes.items():
            base, _, number = name.partition(":")
            new = f"{base}-{number}" if base in scores and number.isdigit() else name
            if new != name:
                text = f"attribute `{name}` of `{node.name}` renamed to `{new}`"
                self.report.changed(self._line(node.name), text)
            attributes[new] = value
        return replace(node, attributes=attributes)

    def resource(self, found: R) -> R:
        rules = tuple(
            replace(each, params=self._secrets(found, each.params))
            for each in found.rules
        )
        made: Resource = replace(
            found, params=self._secrets(found, found.params), rules=rules
        )
        match made:
            case Primitive() if made.agent.is_fence:
                made = self._linux_ha_plugin(self._fence_parameters(made))
            case Group():
                made = replace(made, members=tuple(map(self.resource, made.members)))
            case Clone(child=Primitive() | Group() as child):
                made = replace(made, child=self.resource(child))
            case Bundle(child=Primitive() as child):
                made = replace(made, child=self.resource(child))
            case _:
                pass
        assert isinstance(made, type(found))
        return made

    def _secrets(self, owner: Resource, params: Mapping[str, str]) -> dict[str, str]:
        made = dict(params)
        for name, value in params.items():
            subject = f"parameter `{name}` of `{owner.name}`"
            if value == _CIB_SECRET:
                secret = f"{owner.name}.{name}".replace("/", "_")
                made[name] = f"secret:{secret}"
                text = (
                    f"{subject} is a secret; before you apply, run: clusterctl secret"
                    f" set {secret} < {_SECRETS}/{owner.name}/{name}"
                )
                self.report.review(self._line(owner.name), text)
            elif value == _OBSCURED:
                text = (
                    f"{subject} is `{_OBSCURED}`, because `crm configure show` hides"
                    " passwords; put the real value into the result, or import the"
                    " output of `cibadmin --query`"
                )
                self.report.refused(self._line(owner.name), text)
            elif value.startswith("secret:"):
                text = (
                    f"{subject} begins with `secret:`, which clusterd reads as the name"
                    " of a secret; store the value with `clusterctl secret set`"
                )
                self.report.review(self._line(owner.name), text)
        return made

    def _fence_parameters(self, device: Primitive) -> Primitive:
        """Remove the parameters that Pacemaker's fencer keeps from the agent."""
        params, meta = dict(device.params), device.meta
        line, action = self._line(device.name), params.pop("action", None)
        subject = f"`action={action}` of `{device.name}`"
        if action in ("", "reboot"):
            self.report.ignored(line, subject)
        elif action == "off":
            params.setdefault("pcmk_reboot_action", "off")
            self.report.changed(line, f"{subject} is now `pcmk_reboot_action=off`")
        elif action is not None:
            # Mapping `status` or `on` would report a running node as fenced.
            text = "if this action fences the node, set it as `pcmk_reboot_action` and"
            self.report.left_behind(line, f"{subject}; {text} `pcmk_off_action`")
        for name in ("stonith-timeout", "fencing-timeout"):
            if params.pop(name, None) is not None:
                self.report.ignored(line, f"parameter `{name}` of `{device.name}`")
        if (provides := params.pop("provides", None)) is not None:
            meta = replace(meta, extra={"provides": provides, **meta.extra})
            text = (
                f"parameter `provides` of `{device.name}` was converted to a meta"
                " attribute"
            )
            self.report.changed(line, text)
        return replace(device, params=params, meta=meta)

    def _linux_ha_plugin(self, device: Primitive) -> Primitive:
        plugin = device.agent.type
        if plugin.startswith("fence_"):
            return device
        params = {**device.params, "plugin": plugin}
        bridged = replace(device, agent=LINUX_HA_BRIDGE, params=params)
        if any(device_faults(Configuration(resources=(bridged,)))):
            return bridged  # It is refused, so there is nothing to keep installed.
        native = _NATIVE_AGENTS.get(plugin)
        text = (
            f"`{device.name}` uses the Linux-HA plugin `{plugin}` through"
            f" `{LINUX_HA_BRIDGE}`: keep cluster-glue and Pacemaker's"
            " /usr/sbin/fence_legacy on every node, or change to"
            f" {f'`fence:{native}`' if native else 'an agent from fence-agents'}"
        )
        self.report.review(self._line(device.name), text)
        return bridged

    def report_properties(self, configuration: Configuration) -> None:
        properties = configuration.properties
        for values in (properties.extra, *(each.meta for each in properties.rules)):
            for name, off in _UNSUPPORTED_OPTIONS.items():
                if name in values and values[name].lower() not in off:
                    text = f"property `{name}` has no effect in clusterd"
                    self.report.left_behind(self._line(name), text)
        for name in properties.extra:
            if name in _DAEMON_OPTIONS:
                text = f"property `{name}` tunes Pacemaker's daemons and has no effect"
                self.report.review(self._line(name), text)
            elif name not in _UNSUPPORTED_OPTIONS and name not in _BOOKKEEPING:
                text = (
                    f"property `{name}` is unknown or invalid; it is kept under the"
                    " YAML key `extra`"
                )
                self.report.review(self._line(name), text)

    def report_nodes(self, configuration: Configuration) -> None:
        members = [e for e in configuration.nodes if e.kind is NodeKind.MEMBER]
        for each in members:
            if "." in each.name:
                text = (
                    f"node `{each.name}`: `config apply` maps it to the cluster node"
                    " with the same short host name, but leaves agent parameters as"
                    f" they are; to keep the name, pass `--name {each.name}` to `init`"
                    " or `join`"
                )
                self.report.review(self._line(each.name), text)

    def report_resources(self, configuration: Configuration) -> None:
        for name, text in _unsupported(configuration):
            self.report.left_behind(self._line(name), f"`{name}` {text}")
        for name, text in _agent_notes(configuration):
            self.report.review(self._line(name), f"`{name}`: {text}")
        refused = {each.resource: each for each in refusals(configuration)}
        for name, each in refused.items():
            self.report.refused(self._line(name), f"{each.text}; {each.hint}")
        for name, what in lock_manager_users(configuration):
            if name not in refused:
                text = (
                    f"`{name}` {what}, normally with the lock manager DLM, which needs"
                    f" Corosync; unless it has another lock manager, {COROSYNC_HINT}"
                )
                self.report.review(self._line(name), text)


def _unsupported(configuration: Configuration) -> Iterator[tuple[str, str]]:
    for each in configuration.primitives():
        if each.agent.is_remote_node or each.meta.remote_node:
            yield (
                each.name,
                "defines a remote or guest node that cannot become a remote member: the"
                " name is taken, or the resource is in a clone or group",
            )
    for top in configuration.resources:
        if isinstance(top, Bundle) and (why := unsupported_reason(top, configuration)):
            yield top.name, f"can be simulated, but not run: {why}"
        if not isinstance(top, Clone) or not top.lacks_named_instances:
            continue
        # A fence agent is not told its instance number, so only the count matters.
        is_fence = all(each.agent.is_fence for each in primitives_of(top))
        if is_fence and top.maximum_per_node == 1:
            continue
        if why := anonymous_reason(top, configuration):
            yield (
                top.name,
                f"runs as an anonymous clone, not a globally unique one: {why}",
            )


def _agent_notes(configuration: Configuration) -> Iterator[tuple[str, str]]:
    for each in configuration.primitives():
        if text := _AGENT_SETUP.get(each.agent.type):
            yield each.name, text
    for constraint in configuration.constraints:
        if constraint.name.startswith(_DRBD_FENCE):
            text = (
                "DRBD's fence handler created this constraint, and cannot change it"
                " once it is in the configuration; import again, or delete it, when all"
                " peers are up to date"
            )
            yield constraint.name, text
