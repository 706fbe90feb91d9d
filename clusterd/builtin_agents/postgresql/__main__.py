"""The main process of a PostgreSQL instance that is not yet a replica."""

from clusterd.builtin_agents.postgresql.rejoin import main

if __name__ == "__main__":
    main()
