# PostgreSQL with streaming replication, and an address that follows the primary.
# Set up the servers first: docs/howto/run-pgsqlms.md

resources:
  postgres:
    agent: ocf:heartbeat:pgsqlms
    params:
      bindir: /usr/local/lib/pgsqlms  # PostgreSQL's programs, with controldata.sh.
      pgdata: /etc/postgresql/15/main
      datadir: /var/lib/postgresql/15/main
      pghost: /var/run/postgresql
  db-ip:
    agent: clusterd:VIP
    params: {ip: 203.0.113.10}
  replication:  # check.sh reports a paused replica in `status`. It moves nothing.
    agent: clusterd:Check
    params:
      command: /usr/local/sbin/postgresql-check /usr/local/lib/pgsqlms /etc/postgresql/15/main
      user: postgres
    operations: {monitor: {interval: 15s}}

clones:
  db:
    resource: postgres
    promotable: true
    notify: true  # Without it, every action of the agent fails.
    synchronous-replicas: 1  # As in `synchronous_standby_names = 'ANY 1 (...)'`.
    # rejoin.py makes a former primary or a diverged replica follow the primary again.
    rejoin-if: /usr/local/sbin/postgresql-rejoin check
    rejoin-command: /usr/local/sbin/postgresql-rejoin repair
    rejoin-timeout: 1h  # Longer than a copy of the whole database takes.
  replication-checks: {resource: replication}

constraints:
  colocation:
    - {resource: db-ip, with: db, with-role: promoted}
  order:
    # The replicas connect to the address, so it stays until the demotion has ended.
    - {first: db, first-action: promote, then: db-ip, then-action: start, symmetrical: false}
    - {first: db, first-action: demote, then: db-ip, then-action: stop, symmetrical: false}
