"""Steps with openstacksdk: `python octavia_sdk_steps.py ENDPOINT TOKEN STEP [ARG]`.

Each prints its result as JSON.
"""

# ruff: noqa: T201  # A program.
import json
import sys
from concurrent.futures import ThreadPoolExecutor

import openstack

NETWORK = "203.0.113"


def _wait(api, balancer):
    api.wait_for_load_balancer(balancer.id, interval=0.5, wait=90)


def _web(api):
    found = (e for e in api.load_balancers() if e.vip_address == f"{NETWORK}.65")
    balancer = next(found)
    return balancer, next(api.pools(loadbalancer_id=balancer.id))


def create(api):
    """Create a load balancer with a listener, a monitored pool and no members."""
    balancer = api.create_load_balancer(name="web", vip_subnet_id="default")
    listener = api.create_listener(
        load_balancer_id=balancer.id, protocol="HTTP", protocol_port=80
    )
    pool = api.create_pool(
        listener_id=listener.id, protocol="HTTP", lb_algorithm="ROUND_ROBIN"
    )
    api.create_health_monitor(
        pool_id=pool.id, type="HTTP", delay=2, timeout=5, max_retries=1
    )
    _wait(api, balancer)


def compete(api, address):
    """Create a load balancer, and ten members of `web` at once; one of them serves."""
    _, pool = _web(api)

    def add(port):
        options = {"protocol_port": port, "weight": int(port == 8080)}
        api.create_member(pool, address=address, **options)

    with ThreadPoolExecutor(11) as threads:
        own = threads.submit(api.create_load_balancer, name=address)
        list(threads.map(add, range(8080, 8090)))
    _wait(api, own.result())
    return own.result().vip_address


def list_ids(api):
    """Return the ids of the objects, in small pages."""
    balancer, pool = _web(api)
    return {
        "web": balancer.id,
        "balancers": sorted(each.id for each in api.load_balancers(limit=3)),
        "listeners": [each.id for each in api.listeners(load_balancer_id=balancer.id)],
        "monitors": [each.id for each in api.health_monitors()],
        "members": sorted(each.id for each in api.members(pool, limit=20)),
    }


def keep(api, address):
    """Disable the serving members that have another address."""
    balancer, pool = _web(api)
    for each in api.members(pool, protocol_port=8080):
        if api.find_member(each.id, pool).address != address:
            api.update_member(each, pool, is_admin_state_up=False)
    _wait(api, balancer)


def delete(api):
    """Delete all load balancers that can be; return the ids of the others."""
    for each in list(api.load_balancers()):
        try:
            api.delete_load_balancer(each, cascade=True)
        except openstack.exceptions.ConflictException:
            continue
        api.wait_for_delete(each, interval=0.5, wait=90)
    return [each.id for each in api.load_balancers()]


if __name__ == "__main__":
    endpoint, token, step, *arguments = sys.argv[1:]
    auth = {"endpoint": endpoint, "token": token}
    connection = openstack.connect(auth_type="admin_token", auth=auth)
    steps = {"create": create, "compete": compete, "keep": keep, "delete": delete}
    run = {**steps, "list": list_ids}[step]
    print(json.dumps(run(connection.load_balancer, *arguments)))
