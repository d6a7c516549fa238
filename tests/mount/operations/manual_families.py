#!/usr/bin/env python3
# flags: slow timeout=180
# The shell examples of the README and the tutorial give the same output with busybox and uutils.
from families import family
from transcript import *

for name in "busybox", "uutils":
    for page in "README.md", "docs/start/tutorial.md":
        with make_run() as directory, family(name):
            check_page(page, directory)
