"""JSON output types for previewing a configuration change and its service downtime.

A preview lists the differences, the steps and the service interruptions.
"""

from typing import NotRequired

from clusterd.analysis.documents import OutlookDocument
from clusterd.api import responses
from clusterd.api.protocol import Json


class ComparisonDocument(responses.ComparisonDocument):
    """The differences between two configurations, with a preview (`foreseen`)."""

    configuration: NotRequired[Json]
    foreseen: NotRequired[OutlookDocument]
