"""The provider driver: it validates requests, and the provider agent applies them."""

import logging
from collections.abc import Iterable
from typing import Any, NoReturn

from octavia_lib.api.drivers import exceptions, provider_base

from clusterd.octavia_provider.cluster import (
    ClusterClient,
    ObjectDocument,
    RefusedError,
    UnavailableError,
)
from clusterd.octavia_provider.neutron import Neutron
from clusterd.octavia_provider.settings import configured_client
from clusterd.octavia_provider.translation import flatten

TIMEOUT = 10.0
"""Octavia holds a database transaction open meanwhile."""
_LOG = logging.getLogger(__name__)


class Driver(provider_base.ProviderDriver):  # type: ignore[misc]
    """The entry point `clusterd` of `octavia.api.drivers`."""

    def __init__(
        self, cluster: ClusterClient | None = None, neutron: Neutron | None = None
    ) -> None:
        super().__init__()
        self._cluster = cluster or configured_client(TIMEOUT)
        self._neutron = neutron or Neutron()

    def create_vip_port(
        self,
        loadbalancer_id: str,
        project_id: str,
        vip_dictionary: dict[str, Any],
        additional_vip_dicts: Iterable[object] | None = None,
    ) -> NoReturn:
        """Check the subnet, and leave the port to Octavia.

        Octavia does not delete the port of a load balancer that is refused later.
        """
        model = {
            **vip_dictionary,
            "loadbalancer_id": loadbalancer_id,
            "project_id": project_id,
            "additional_vips": list(additional_vip_dicts or ()),
        }
        model.pop("octavia_owned", None)
        self._check(flatten("loadbalancer", model))
        raise exceptions.NotImplementedError

    def loadbalancer_create(self, loadbalancer: Any) -> None:
        """Validate a load balancer with its parts."""
        self._check_new("loadbalancer", loadbalancer)

    def loadbalancer_update(self, old_loadbalancer: Any, new_loadbalancer: Any) -> None:
        """Validate the change."""
        self._check_change("loadbalancer", old_loadbalancer, new_loadbalancer)

    def loadbalancer_failover(self, loadbalancer_id: str) -> None:
        """Move the address. The agent then sends the load balancer again."""
        try:
            self._cluster.fail_over(loadbalancer_id)
        except RefusedError as error:
            if error.status != 404:
                raise _refusal(error) from None
        except UnavailableError as error:
            raise exceptions.DriverError(
                user_fault_string="the cluster is unavailable; try again later",
                operator_fault_string=str(error),
            ) from None

    def listener_create(self, listener: Any) -> None:
        """Validate a listener with its policies."""
        self._check_new("listener", listener)

    def listener_update(self, old_listener: Any, new_listener: Any) -> None:
        """Validate the change."""
        self._check_change("listener", old_listener, new_listener)

    def pool_create(self, pool: Any) -> None:
        """Validate a pool with its parts."""
        self._check_new("pool", pool)

    def pool_update(self, old_pool: Any, new_pool: Any) -> None:
        """Validate the change."""
        self._check_change("pool", old_pool, new_pool)

    def member_create(self, member: Any) -> None:
        """Validate a member."""
        self._check_new("member", member)

    def member_update(self, old_member: Any, new_member: Any) -> None:
        """Validate the change."""
        self._check_change("member", old_member, new_member)

    def member_batch_update(self, pool_id: str, members: list[Any]) -> None:
        """Validate the new and the changed members."""
        self._check(e for m in members for e in flatten("member", m.to_dict(), pool_id))

    def health_monitor_create(self, healthmonitor: Any) -> None:
        """Validate a health monitor."""
        self._check_new("healthmonitor", healthmonitor)

    def health_monitor_update(
        self, old_healthmonitor: Any, new_healthmonitor: Any
    ) -> None:
        """Validate the change."""
        self._check_change("healthmonitor", old_healthmonitor, new_healthmonitor)

    def l7policy_create(self, l7policy: Any) -> None:
        """Validate a policy with its rules."""
        self._check_new("l7policy", l7policy)

    def l7policy_update(self, old_l7policy: Any, new_l7policy: Any) -> None:
        """Validate the change."""
        self._check_change("l7policy", old_l7policy, new_l7policy)

    def l7rule_create(self, l7rule: Any) -> None:
        """Validate a rule."""
        self._check_new("l7rule", l7rule)

    def l7rule_update(self, old_l7rule: Any, new_l7rule: Any) -> None:
        """Validate the change."""
        self._check_change("l7rule", old_l7rule, new_l7rule)

    def _accept_deletion(self, *_: object, **__: object) -> None:
        """Accept it: the agent finds the object with the status PENDING_DELETE."""

    loadbalancer_delete = listener_delete = pool_delete = _accept_deletion
    member_delete = health_monitor_delete = _accept_deletion
    l7policy_delete = l7rule_delete = _accept_deletion

    def _check_new(self, kind: str, model: Any) -> None:
        self._check(flatten(kind, model.to_dict(recurse=True)))

    def _check_change(self, kind: str, old: Any, new: Any) -> None:
        merged = old.to_dict(recurse=True) | new.to_dict(recurse=True)
        self._check([next(flatten(kind, merged))])

    def _check(self, objects: Iterable[ObjectDocument]) -> None:
        """Accept what the cluster cannot check now; the agent may then report ERROR."""
        if not (listed := self._neutron.with_ports(objects)):
            return
        try:
            self._cluster.check(listed)
        except RefusedError as error:
            if error.status != 404:  # The agent has not sent the parent yet.
                raise _refusal(error) from None
        except UnavailableError as error:
            _LOG.warning("clusterd could not validate a request: %s", error)


def _refusal(error: RefusedError) -> Exception:
    refusal: Exception = exceptions.UnsupportedOptionError(
        user_fault_string=str(error), operator_fault_string=str(error)
    )
    return refusal
