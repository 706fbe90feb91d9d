"""The handlers of all API methods, one module per kind of object.

Importing this package loads the scheduler, so clients must not import it.
"""

from clusterd.api.handlers import (
    addresses,
    alerts,
    attributes,
    backup,
    builds,
    ca,
    cib,
    cluster,
    config,
    events,
    fencing,
    files,
    haproxy_servers,
    instances,
    lbaas,
    lbaas_provider,
    load_balancers,
    nodes,
    replication,
    resources,
    status,
    timing,
    tokens,
    user_tokens,
    users,
)
from clusterd.api.registry import index_methods

GROUPS = (
    status.methods,
    events.methods,
    alerts.methods,
    cluster.methods,
    backup.methods,
    builds.methods,
    timing.methods,
    tokens.methods,
    ca.methods,
    nodes.methods,
    addresses.methods,
    resources.methods,
    instances.methods,
    config.methods,
    files.methods,
    fencing.methods,
    attributes.methods,
    replication.methods,
    load_balancers.methods,
    lbaas.methods,
    lbaas_provider.methods,
    haproxy_servers.methods,
    users.methods,
    user_tokens.methods,
    cib.methods,
)
METHODS = index_methods(GROUPS)
