#!/usr/bin/env python3
# The examples of README.md run as written, in order, and print what the page shows.
from transcript import *

with make_run() as directory:
    check_page("README.md", directory)
