#!/bin/sh
# pg_controldata for the agent `pgsqlms`. Install it under that name in the agent's
# `bindir`, beside symbolic links to PostgreSQL's other programs.
#
# The agent ranks replicas by the timeline of their last replayed checkpoint, and only
# then by position. A replica whose replay is paused or slow would lose against one that
# has received less. So the agent gets the timeline of the newest WAL file instead.
set -eu
export LC_ALL=C

pg_ctl=$(readlink -e "${0%/*}/pg_ctl")
original=${pg_ctl%/*}/pg_controldata
# The agent passes only the directory. rejoin.py passes -D, and needs the real value.
if [ $# -ne 1 ] || [ ! -d "$1" ]; then
    exec "$original" "$@"
fi

fields=$("$original" "$1")
# The name of a WAL file begins with its timeline.
timeline=$(ls "$1/pg_wal/" | sed -nE 's/^([0-9A-F]{8})[0-9A-F]{16}$/\1/p' | tail -n 1)
if [ -z "$timeline" ]; then
    printf '%s\n' "$fields"
else
    printf '%s\n' "$fields" | sed "/^Latest checkpoint's TimeLineID:/s/[0-9]*\$/$((0x$timeline))/"
fi
