"""The keywords of keepalived.conf(5), by the block that takes them.

Each maps to the reason that the report gives if no converter has used it.
"""

from collections.abc import Mapping


def _same(reason: str, words: str) -> dict[str, str]:
    return dict.fromkeys(words.split(), reason)


def _converted(words: str) -> dict[str, str]:
    return _same(_NO_EFFECT, words)


_NO_EFFECT = "no effect here"
_UNUSED = "nothing that was imported refers to it"
_NAMES = "the nodes have names of their own"
_LINKBEAT = "the state of a link is read from the kernel every second"
_STATIC = "these do not move; put them into the network configuration of the host"
_NAMESPACE = "clusterd manages addresses only in the host's network namespace"
_VRRP = "clusterd does not use VRRP; its nodes have their own authenticated connection"
_MAIL = "for mail, add a `clusterd:Alert` resource with `mail_to` and `smtp_server`"
_ARP = "addresses are announced as the `announce_*` parameters of `clusterd:VIP` say"
_IPVS = "specific to IPVS, which HAProxy replaces"
_HOOK = "load balancers run no scripts; use the agent `clusterd:Alert`"
_BFD = "clusterd has no BFD"
_FILTER = "clusterd does not drop packets to a virtual address"
_CONTENT = "the health check looks only at the status code"
PROCESS_SETTING = "settings of the keepalived process"

HARMLESS = frozenset(
    {_NO_EFFECT, _UNUSED, _NAMES, _LINKBEAT, _VRRP, _ARP, PROCESS_SETTING}
)
"""The reasons for statements that nobody will miss."""
ESSENTIAL = frozenset({_NAMESPACE})
"""The reasons for statements without which the result manages the wrong addresses."""

_TRACKING = _converted("track_interface track_script track_file track_process") | {
    "track_bfd": _BFD
}
_NOTIFY = (
    _converted("notify notify_master notify_backup notify_fault notify_stop")
    | _same(
        "clusterd has no such event",
        "notify_deleted notify_master_rx_lower_pri notify_priority_changes",
    )
    | {"smtp_alert": _MAIL}
)
_WEIGHT = _converted("weight")
_RETRIES = _converted(
    "connect_timeout retry nb_get_retry delay_loop delay_before_retry"
) | _same("members are checked at once, and start as up", "warmup alpha")
_CHECKER = (
    _RETRIES
    | _converted("connect_ip connect_port")
    | _same(
        "the health check has no such option",
        "bindto bind_if bind_port fwmark log_all_failures",
    )
)
_HTTP = (
    _CHECKER
    | _converted("url virtualhost")
    | _same(
        "the health check has no such option",
        "http_protocol fast_recovery enable_sni",
    )
)
_SERVER = (
    _RETRIES
    | _converted("lvs_method lb_kind virtualhost")
    | _same(_IPVS, "inhibit_on_failure snmp_name")
    | {"smtp_alert": _MAIL}
)
_FILE = _WEIGHT | _converted("file") | {"init_file": "a missing file counts as 0"}

CHECKERS = (
    "HTTP_GET", "SSL_GET", "TCP_CHECK", "SMTP_CHECK", "DNS_CHECK", "MISC_CHECK",
    "BFD_CHECK", "UDP_CHECK", "PING_CHECK", "FILE_CHECK",
)  # fmt: skip

KEYWORDS: Mapping[str, Mapping[str, str]] = {
    "": _converted("global_defs vrrp_instance vrrp_sync_group virtual_server")
    | _same(
        _UNUSED,
        "vrrp_script vrrp_track_process track_file vrrp_track_file"
        " virtual_server_group track_group",
    )
    | _same(
        _STATIC,
        "static_ipaddress static_routes static_rules",
    )
    | _same(
        _LINKBEAT,
        "linkbeat_interfaces linkbeat_use_polling interface_up_down_delays",
    )
    | _same(
        _NAMESPACE,
        "net_namespace net_namespace_ipvs namespace_with_ipsets",
    )
    | _same(PROCESS_SETTING, "instance use_pid_dir child_wait_time")
    | {"bfd_instance": _BFD, "garp_group": _ARP}
    | {"SSL": "health checks use no client certificate and verify none"},
    "global_defs": _converted("script_user default_interface vmac_prefix")
    | _same(_NAMES, "router_id lvs_id")
    | _same(
        _MAIL,
        "notification_email notification_email_from smtp_server smtp_helo_name"
        " smtp_connect_timeout smtp_alert smtp_alert_vrrp smtp_alert_checker"
        " no_email_faults no_checker_emails",
    )
    | _same(
        _ARP,
        "vrrp_garp_master_delay vrrp_garp_master_repeat vrrp_garp_lower_prio_delay"
        " vrrp_garp_lower_prio_repeat vrrp_garp_master_refresh vrrp_garp_interval"
        " vrrp_garp_master_refresh_repeat vrrp_gna_interval vrrp_min_garp",
    )
    | _same(
        _VRRP,
        "vrrp_mcast_group4 vrrp_mcast_group6 vrrp_version vrrp_skip_check_adv_addr"
        " vrrp_check_unicast_src vrrp_startup_delay",
    )
    | _same(_FILTER, "vrrp_strict vrrp_iptables nftables vrrp_ipsets")
    | _same(_IPVS, "lvs_sync_daemon lvs_timeouts lvs_flush lvs_flush_on_stop")
    | _same(
        "these do not run; use a cloned `clusterd:Script`",
        "startup_script shutdown_script",
    )
    | _same(
        "clusterd writes no FIFO; use the agent `clusterd:Alert`",
        "notify_fifo notify_fifo_script vrrp_notify_fifo vrrp_notify_fifo_script"
        " lvs_notify_fifo lvs_notify_fifo_script",
    )
    | {"enable_script_security": "clusterd does not check who can write to a script"},
    "vrrp_script": _WEIGHT
    | _converted("script interval timeout rise fall user")
    | {"init_fail": "the first result of a check counts at once"},
    "vrrp_track_process": _WEIGHT
    | _converted(
        "process param_match quorum quorum_max fork_delay terminate_delay delay"
        " full_command"
    ),
    "track_file": _FILE,
    "vrrp_track_file": _FILE,
    "vrrp_sync_group": _TRACKING
    | _NOTIFY
    | _converted("group global_tracking sync_group_tracking_weight"),
    "vrrp_instance": _TRACKING
    | _NOTIFY
    | _converted(
        "state interface priority nopreempt preempt preempt_delay dont_track_primary"
        " virtual_ipaddress virtual_ipaddress_excluded virtual_routes virtual_rules"
        " use_vmac"
    )
    | _same(
        _VRRP,
        "virtual_router_id advert_int authentication auth_type auth_pass version"
        " unicast_peer unicast_src_ip mcast_src_ip mcast_dst_ip track_src_ip vrf"
        " check_unicast_src unicast_fault_no_peer unicast_ttl old_unicast_checksum"
        " down_timer_adverts lower_prio_no_advert higher_prio_send_advert debug"
        " skip_check_adv_addr native_ipv6 vmac_xmit_base kernel_rx_buf_size"
        " linkbeat_use_polling",
    )
    | _same(
        _ARP,
        "garp_master_delay garp_master_repeat garp_lower_prio_delay garp_extra_if"
        " garp_lower_prio_repeat garp_master_refresh garp_master_refresh_repeat",
    )
    | _same(_FILTER, "accept no_accept strict_mode")
    | _same("the address is put on the interface itself", "use_ipvlan use_vmac_addr")
    | {"promote_secondaries": "`clusterd:VIP` always sets this"}
    | {"lvs_sync_daemon_interface": _IPVS},
    "authentication": _same(_VRRP, "auth_type auth_pass"),
    "virtual_server": _SERVER
    | _converted(
        "lvs_sched lb_algo persistence_timeout protocol sorry_server real_server"
    )
    | _same(
        _IPVS,
        "flag-1 flag-2 flag-3 sh-port sh-fallback mh-port mh-fallback ops nat_mask"
        " persistence_engine persistence_granularity ha_suspend omega ip_family"
        " sorry_server_inhibit sorry_server_lvs_method",
    )
    | _same("a pool serves while one member is up", "quorum hysteresis")
    | _same(_HOOK, "quorum_up quorum_down"),
    "real_server": _SERVER
    | _WEIGHT
    | _same("a pool has only one health check", " ".join(CHECKERS))
    | _same(_HOOK, "notify_up notify_down")
    | _same("members have no connection limit", "uthreshold lthreshold"),
    "HTTP_GET": _HTTP,
    "SSL_GET": _HTTP,
    "url": _converted("path status_code virtualhost")
    | _same(
        _CONTENT,
        "digest regex regex_no_match regex_options regex_stack regex_min_offset"
        " regex_max_offset",
    ),
    "TCP_CHECK": _CHECKER,
    "SMTP_CHECK": _CHECKER | _converted("helo_name host"),
    "DNS_CHECK": _CHECKER | _converted("type name"),
    "MISC_CHECK": _RETRIES | _converted("misc_path misc_timeout misc_dynamic user"),
}
"""The top level has the key "". Other blocks are lists, with one entry on each line."""

LISTS = frozenset(
    {"virtual_ipaddress", "virtual_ipaddress_excluded", "virtual_routes", "group"}
    | {"virtual_rules", "unicast_peer", "notification_email", *_TRACKING}
)
"""The lists inside other blocks. `track_file` is also a block at the top level."""

FLAGS = frozenset(
    {"nopreempt", "preempt", "dont_track_primary", "use_vmac", "vmac_xmit_base"}
    | {"smtp_alert", "accept", "no_accept", "init_fail", "full_command", "alpha"}
    | {"omega", "ha_suspend", "inhibit_on_failure", "global_tracking", "vrrp_strict"}
    | {"enable_script_security", "vrrp_skip_check_adv_addr", "misc_dynamic"}
    | {"sync_group_tracking_weight", "native_ipv6", "promote_secondaries"}
)
"""Keywords that need no value."""
