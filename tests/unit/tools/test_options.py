"""The getopt-style option parser."""

import pytest

from clusterd.tools.exit_codes import USAGE, ToolError
from clusterd.tools.options import Options

OPTIONS = Options(
    flags="query=G,query quiet=q,quiet", valued="node=N,node", optional="score=p,promo"
)


@pytest.mark.parametrize(
    ("words", "read"),
    [
        (["-G", "-q"], {"query": "", "quiet": ""}),
        (["-Gq"], {"query": "", "quiet": ""}),
        (["-N", "n1"], {"node": "n1"}),
        (["-Nn1"], {"node": "n1"}),
        (["-qN", "n1"], {"quiet": "", "node": "n1"}),
        (["--node", "n1"], {"node": "n1"}),
        (["--node=n1"], {"node": "n1"}),
        (["--node="], {"node": ""}),
        (["-p", "-G"], {"score": "", "query": ""}),
        (["-pdb", "-G"], {"score": "db", "query": ""}),
        (["--promo=db"], {"score": "db"}),
        (["-p", "db", "-G"], {"score": "db", "query": ""}),
        (["--promo", "db"], {"score": "db"}),
        (["--", "-x"], {}),
        (["word"], {}),
    ],
)
def test_options_are_parsed_like_getopt(words: list[str], read: dict[str, str]) -> None:
    assert OPTIONS.read(words) == read


@pytest.mark.parametrize(
    "words", [["-x"], ["--what"], ["-N"], ["--node"], ["--query=1"]]
)
def test_invalid_option_is_a_usage_error(words: list[str]) -> None:
    with pytest.raises(ToolError) as failed:
        OPTIONS.read(words)

    assert failed.value.status == USAGE
