"""`python -m clusterd.planner FD [DIRECTORY]`: start the scheduler process.

Transition inputs are saved in DIRECTORY.
"""

import gc
import sys
from pathlib import Path

if __name__ == "__main__":
    gc.disable()  # Imports create many objects, and hardly any garbage.
    from clusterd.planner.server import serve

    gc.freeze()
    gc.enable()
    directory = Path(sys.argv[2]) if len(sys.argv) > 2 else None
    serve(int(sys.argv[1]), directory)
