"""The settings of a Galera server: what is detected, and how options are read."""

import pytest

from clusterd.builtin_agents.galera.settings import Settings, parse_period


@pytest.mark.parametrize(
    ("text", "seconds"),
    [("PT3S", 3), ("PT0.5S", 0.5), ("PT1M", 60), ("PT1H1M30S", 3690), ("2.5", 2.5)],
)
def test_period_is_converted_to_seconds(text, seconds):
    assert parse_period(text) == seconds


@pytest.mark.parametrize("text", ["", "PT", "3S", "PT3", "PT-3S", "nan"])
def test_invalid_period_has_no_value(text):
    assert parse_period(text) is None


def settings(folder, remembered, *options):
    """Return the settings of a server whose data directory is `new`."""
    program = folder / "mariadbd"
    lines = ["arguments:", *options, "-----", f"datadir {folder}/new/"]
    program.write_text("#!/bin/sh\ncat <<END\n{}\nEND\n".format("\n".join(lines)))
    program.chmod(0o755)
    known = {"provider": str(program), "socket": "", **remembered}
    return Settings(str(program), "", [], seconds=60, remembered=known.get)


@pytest.mark.parametrize(
    ("old", "new", "chosen"),
    [
        (7, None, "old"),
        (7, 6, "old"),
        (-1, -1, "old"),
        (7, 7, "new"),
        (None, 7, "new"),
        (None, None, "new"),
    ],
)
def test_member_stays_in_its_directory_unless_the_data_has_left(
    tmp_path, old, new, chosen
):
    for name, seqno in {"old": old, "new": new}.items():
        (tmp_path / name).mkdir()
        if seqno is not None:
            state = f"uuid: c92f52e7-f9e9-11f1-bf8b-2eef33ac17cd\nseqno: {seqno}\n"
            (tmp_path / name / "grastate.dat").write_text(state)

    found = settings(tmp_path, {"datadir": f"{tmp_path}/old"})

    assert found.datadir == f"{tmp_path}/{chosen}"


def test_socket_and_library_stay_the_same_unless_an_option_file_names_them(tmp_path):
    last = {"datadir": str(tmp_path), "socket": "/run/last", "provider": __file__}

    kept = settings(tmp_path, last)
    named = settings(tmp_path, last, "--socket=/run/named", "--wsrep_provider=/bin/sh")

    assert (kept.socket("/run/default"), kept.provider) == ("/run/last", __file__)
    assert (named.socket("/run/default"), named.provider) == ("/run/named", "/bin/sh")
