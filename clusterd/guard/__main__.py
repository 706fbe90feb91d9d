"""`python -m clusterd.guard`: start the process that enforces the node's lease."""

import sys

from clusterd.guard.main import main

sys.exit(main(sys.argv[1:]))
