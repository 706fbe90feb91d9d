"""The Python client library: blocking `Cluster` and asyncio `AsyncCluster`.

Both use the same API as `clusterctl`. `ApiError` and `AnswerFault` are the same class.
"""

from clusterd.api.client import AnswerFault, ApiError
from clusterd.client.async_cluster import AsyncCluster
from clusterd.client.cluster import Cluster

__all__ = ["AnswerFault", "ApiError", "AsyncCluster", "Cluster"]
