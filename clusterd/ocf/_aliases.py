"""Keep old `clusterd.ocf` import paths and names working for existing agents.

Agents written against any release must continue to run, so entries are never removed.
The table is read only when Python does not find a submodule of `clusterd.ocf` on disk.
"""

import sys

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from importlib.machinery import ModuleSpec
    from types import ModuleType

ALIASES: dict[str, tuple[str, dict[str, str]]] = {
    "addresses": (
        "clusterd.builtin_agents.vip.addresses",
        {
            "Ip": "IpParameter",
            "Network": "RoutingDomain",
            "keep_secondaries": "enable_promote_secondaries",
        },
    ),
    "announcement": (
        "clusterd.builtin_agents.vip.neighbours",
        {"Announcement.say": "send"},
    ),
    "apart": (
        "clusterd.builtin_agents.rabbitmq.detached",
        {"start_apart": "start_detached"},
    ),
    "container_engine": (
        "clusterd.builtin_agents.container.engine",
        {
            "Silent": "EngineUnavailableError",
            "Foreign": "ForeignContainerError",
            "Found": "ContainerState",
            "volume": "prepare_volume",
            "Engine.ask": "execute",
            "Engine.look": "inspect",
            "Engine.how_it_ended": "exit_description",
            "Found.how_it_ended": "exit_description",
            "Engine.last_words": "log_tail",
            "Engine.words": "base_argv",
        },
    ),
    "detection": (
        "clusterd.builtin_agents.vip.addresses",
        {"await_usable": "wait_for_dad", "permit_optimism": "enable_optimistic_dad"},
    ),
    "echo": ("clusterd.builtin_agents.ping", {"unreached": "find_unreachable"}),
    "ending": (
        "clusterd.ocf.termination",
        {
            "send": "send_signal",
            "await_ends": "wait_for_exit",
            "end_main": "stop_main_process",
            "end_all": "stop_session",
            "dismiss_parent": "kill_parent",
        },
    ),
    "erlang": (
        "clusterd.builtin_agents.rabbitmq.erlang",
        {"ErlangFault": "ErlangError", "NAME_SERVER": "EPMD_PORT"},
    ),
    "erlang_terms": ("clusterd.builtin_agents.rabbitmq.erlang_terms", {}),
    "exchange": (
        "clusterd.builtin_agents.haproxy.client",
        {"ask_unix": "query_socket"},
    ),
    "galera": (
        "clusterd.builtin_agents.galera.election",
        {
            "BEGINNING": "BOOTSTRAPPING",
            "STRANDED": "NON_PRIMARY",
            "ALONE": "STANDALONE",
            "Verdict": "ElectionResult",
            "complaint": "describe_problem",
            "held_up": "measure_flow_control",
            "mark_as_first": "mark_safe_to_bootstrap",
            "choose": "choose_bootstrap_node",
            "is_undecided": "has_prepared_transactions",
        },
    ),
    "galera_candidate": (
        "clusterd.builtin_agents.galera.candidate",
        {
            "Candidate.here": "local_member",
            "Candidate.told": "published_state",
            "Candidate.tell": "publish",
            "Candidate.wait": "update_scores",
            "Candidate.claim": "claim_bootstrap",
            "Candidate.invite": "score_waiting_members",
        },
    ),
    "galera_data": (
        "clusterd.builtin_agents.galera.data_directory",
        {
            "DataDirectory.allow_to_begin": "allow_bootstrap",
            "DataDirectory.forget_view": "remove_saved_view",
        },
    ),
    "galera_server": (
        "clusterd.builtin_agents.galera.server",
        {
            "GaleraServer.ask": "check",
            "GaleraServer.is_receiving": "is_receiving_sst",
            "GaleraServer.slowness": "describe_flow_control",
        },
    ),
    "haproxy": (
        "clusterd.builtin_agents.haproxy.client",
        {
            "Balancer": "HAProxyClient",
            "complaint": "summarize_alerts",
            "advice": "hint_for",
            "sentence": "describe_error",
            "find_missing": "describe_down_backends",
            "Balancer.lines": "statistics",
            "Balancer.worker": "worker_pid",
            "Balancer.workers": "reload_status",
        },
    ),
    "http_body": (
        "clusterd.builtin_agents.http_body",
        {
            "complaint_about_body": "check_body",
            "parse_expectation": "validate_expectation",
        },
    ),
    "inside": (
        "clusterd.builtin_agents.container.inner_agent",
        {
            "Inside": "InnerAgent",
            "MOUNTED": "MOUNT_POINT",
            "Inside.forget": "remove_directory",
        },
    ),
    "kernel_lease": (
        "clusterd.builtin_agents.vip.guard_client",
        {"hold": "hold_address", "release": "release_address"},
    ),
    "limits": ("clusterd.ocf.launch", {}),
    "mariadb": (
        "clusterd.builtin_agents.galera.mariadb",
        {"SqlFault": "SqlError", "ask_mariadb": "query_mariadb"},
    ),
    "mount_users": (
        "clusterd.builtin_agents.filesystem.mount_users",
        {"find_keepers": "find_namespace_users", "find_obstacles": "find_kernel_users"},
    ),
    "mounts": ("clusterd.builtin_agents.filesystem.mounts", {"plain": "unescape"}),
    "namespace": (
        "clusterd.builtin_agents.vip.namespace",
        {"in_its_namespace": "in_network_namespace"},
    ),
    "neighbours": (
        "clusterd.netlink.neighbours",
        {
            "voice": "open_neighbour_socket",
            "holder_in": "parse_arp_claim",
            "advertiser_in": "parse_ndp_claim",
            "show_mac": "format_mac",
            "DiscoverySocket": "NdpSocket",
            "ArpSocket.ask": "send_request",
            "DiscoverySocket.ask": "send_request",
        },
    ),
    "own_address": (
        "clusterd.builtin_agents.container.address",
        {
            "OwnAddress": "ContainerAddress",
            "OwnAddress.take": "acquire",
            "OwnAddress.give_back": "release",
            "OwnAddress.is_here": "is_present",
            "OwnAddress.complaint": "check",
        },
    ),
    "ready_word": (
        "clusterd.builtin_agents.ready_signal",
        {
            "Notification": "NotifySignal",
            "Line": "LogLineSignal",
            "expected": "watch_ready_signal",
            "check_ready": "validate_ready",
        },
    ),
    "rtnetlink": (
        "clusterd.netlink.route",
        {
            "Kernel": "RouteSocket",
            "Address": "InterfaceAddress",
            "nearest": "best_routes",
            "show_ip": "format_ip",
            "Link.works": "is_operational",
        },
    ),
    "unit": (
        "clusterd.builtin_agents.systemd_unit",
        {"Unit": "SystemdUnit", "Unit.recognise": "refresh_main_process"},
    ),
    "unmounting": (
        "clusterd.builtin_agents.filesystem.unmount",
        {"Unmounting": "Unmounter"},
    ),
}
"""By former submodule of `clusterd.ocf`: the module that has its code now, and the
current name of everything that was renamed. `Class.member` has the old class name."""


class AliasLoader:
    """Fills a former submodule with the contents of the module that replaced it."""

    def create_module(self, spec: "ModuleSpec") -> None:
        """Let Python create an empty module."""

    def exec_module(self, module: "ModuleType") -> None:
        """Copy the current names into `module`, and add the former ones."""
        path, renamed = ALIASES[module.__name__.rpartition(".")[2]]
        __import__(path)
        names = vars(sys.modules[path])
        vars(module).update({k: v for k, v in names.items() if not k.startswith("__")})
        for old, new in renamed.items():
            owner, _, member = old.rpartition(".")
            if owner:
                _alias_member(getattr(module, owner), member, new)
            else:
                setattr(module, old, names[new])


def _alias_member(owner: type, old: str, new: str) -> None:
    if hasattr(owner, new):
        setattr(owner, old, getattr(owner, new))
    else:  # An instance attribute.
        forward = property(
            lambda self: getattr(self, new),
            lambda self, value: setattr(self, new, value),
        )
        setattr(owner, old, forward)
