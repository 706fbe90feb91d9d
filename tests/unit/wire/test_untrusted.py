"""Decoding what a remote member sent."""

import pytest

from clusterd.state.vitals import Vitals
from clusterd.wire.codec import Codec
from clusterd.wire.errors import DecodingError
from clusterd.wire.untrusted import decode_for_display

VITALS = Codec[Vitals](Vitals)


@pytest.mark.parametrize("number", ["NaN", "-Infinity", "1e400", "1" * 30])
def test_number_that_cannot_be_stored_is_refused(number):
    data = f'{{"node":"r1","version":"1","wall":{number}}}'.encode()

    with pytest.raises(DecodingError, match="out of range"):
        decode_for_display(VITALS, data)


def test_texts_cannot_control_a_terminal():
    text = "\x1b[2J" + "x" * 10_000
    data = VITALS.encode(Vitals(node="r1", version=text, wall=1.5, links={text: text}))

    found = decode_for_display(VITALS, data)

    for each in (found.version, *found.links, *found.links.values()):
        assert each.isprintable()
        assert len(each) < 1000
