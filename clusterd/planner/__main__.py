"""`python -m clusterd.planner FD [DIRECTORY]`: start the scheduler process.

Transition inputs are saved in DIRECTORY.
"""

import sys
from pathlib import Path

from clusterd.planner.server import serve

if __name__ == "__main__":
    directory = Path(sys.argv[2]) if len(sys.argv) > 2 else None
    serve(int(sys.argv[1]), directory)
