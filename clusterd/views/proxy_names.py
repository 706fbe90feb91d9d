"""Give the proxy of a load balancer one name in texts: that of its clone.

The clone `web-proxy` runs the primitive `web-haproxy` as `web-haproxy:0` and so on.
Fields that programs read keep these names.
"""

import re

from clusterd.model.configuration import Configuration
from clusterd.model.identity_cache import IdentityCache
from clusterd.state.documents import ProblemDocument

_NAME = re.compile(r"(?<![\w/.-])([\w.-]+-haproxy)(?::\d+)?(?![\w/-]|\.\w)")
"""A primitive or instance, unless it is part of a path or of a longer name."""
_TAKE_CLONES = ("clusterctl cleanup ", "clusterctl explain ", "clusterctl history ")


@IdentityCache
def _clones(configuration: Configuration) -> dict[str, str]:
    return {each.proxy: each.proxy_clone for each in configuration.load_balancers}


def with_proxy_names(text: str, configuration: Configuration) -> str:
    """Replace the primitive and the instances of each proxy by its clone."""
    if "-haproxy" not in text:
        return text
    clones = _clones(configuration)
    return _NAME.sub(lambda found: clones.get(found[1], found[0]), text)


def renamed_problem(
    problem: ProblemDocument, configuration: Configuration
) -> ProblemDocument:
    """Return a problem whose texts call each proxy by the name of its clone."""
    hint = problem["next"]
    if hint.startswith(_TAKE_CLONES):
        hint = with_proxy_names(hint, configuration)
    return {
        **problem,
        "text": with_proxy_names(problem["text"], configuration),
        "cause": with_proxy_names(problem["cause"], configuration),
        "next": hint,
    }
