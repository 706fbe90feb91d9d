#!/bin/sh
# For `clusterd:Check`: exit 1 with the reason if the local PostgreSQL server endangers a
# failover in a way that `pgsqlms` does not report. Run it as the database's user.
# A server that is merely down passes, because the agent reports that.
set -u
usage='usage: check.sh BINDIR CONFIGURATION-DIRECTORY'
bin=${1:?$usage} config=${2:?$usage}
export LC_ALL=C PGCONNECT_TIMEOUT=3

fail() { echo "$*"; exit 1; }
configured() { "$bin/postgres" -D "$config" -C "$1"; }
query() { "$bin/psql" -XAtw -h "$socket" -p "$port" -d postgres -c "$1" 2>/dev/null; }
in_effect() { query "SHOW $1" || configured "$1"; }

# A replica pauses, and cannot start, if one of these limits is below the primary's.
# Its control file has the primary's values, some under a shorter name.
check_limits() {
    fields=$("$bin/pg_controldata" -D "$data" 2>/dev/null | sed 's/_xact/_transaction/')
    for name in max_connections max_worker_processes max_wal_senders \
        max_prepared_transactions max_locks_per_transaction; do
        needed=$(echo "$fields" | sed -n "s/^$name setting: *//p")
        if [ -n "$needed" ] && own=$(in_effect $name) && [ "$own" -lt "$needed" ]; then
            fail "the database cannot fail over: replay is paused because $name is" \
                "$own, below the primary's $needed; raise it and restart this replica"
        fi
    done
}

data=$(configured data_directory) || exit 1
port=$(sed -n 4p "$data/postmaster.pid" 2>/dev/null)
socket=$(sed -n 5p "$data/postmaster.pid" 2>/dev/null)
state=
if [ -n "$socket" ]; then
    state=$(query "SELECT CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END,
        current_setting('synchronous_standby_names')")
fi

case $state in
'')
    if [ -e "$data/standby.signal" ]; then check_limits; fi
    ;;
t*)
    check_limits
    fail "the database cannot fail over: replay is paused; run pg_wal_replay_resume()"
    ;;
*'*'*)
    fail "a failover can lose commits: any replication client can acknowledge them;" \
        "replace * in synchronous_standby_names by the names of the nodes"
    ;;
esac
