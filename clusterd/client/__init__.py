"""The cluster from Python: `Cluster` waits, `AsyncCluster` is awaited.

Both ask what `clusterctl` asks, and know nothing it does not.
"""

from clusterd.api.client import ApiError as AnswerFault
from clusterd.client.async_cluster import AsyncCluster
from clusterd.client.cluster import Cluster

__all__ = ["AnswerFault", "AsyncCluster", "Cluster"]
