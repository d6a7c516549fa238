#!/usr/bin/env python3
# flags: timeout=120
# The examples of the cluster tutorial run as written, in order, and print what the page shows.
from transcript import *

directory = checkout()
try:
    check_page("docs/start/tutorial-cluster.md", directory)
finally:
    # The runner checks log.N for errors, and keeps it if the case fails.
    for node in (1, 2, 3):
        with contextlib.suppress(FileNotFoundError):
            shutil.copy(f"{directory}/data-cluster/{node}.log", f"{CASE_DIR}/log.{node}")
