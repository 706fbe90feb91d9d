"""Set and clear the promotion score of a promotable clone instance."""

from clusterd.ocf.cluster_tool import require_tool


def set_promotion_score(score: int, *, node: str = "") -> None:
    """Set the score of `node`, by default the local one. Raises Failed.

    The instance with the highest score is promoted.
    """
    require_tool("crm_attribute", "-p", *_on(node), "-v", str(score))


def clear_promotion_score() -> None:
    """Delete the local score, so this node is not promoted. Raises Failed."""
    require_tool("crm_attribute", "-p", "-D")


def _on(node: str) -> tuple[str, ...]:
    return ("-N", node) if node else ()
