"""Run `clusterd-web` as `python -m clusterd.web`."""

from clusterd.web.main import main

main()
