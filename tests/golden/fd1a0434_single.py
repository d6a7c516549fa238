#!/usr/bin/env python3
# flags: timeout=120
# A broker's data directory from release 0.3.0 opens whole after kill -9, with and
# without a reboot. lib/releases.py and lib/release_fd1a0434.py have the contents and the checks.
from lib.release_fd1a0434 import check, keep_trash
from lib.releases import BOOT, NEXT_BOOT, check_directories, isolate

isolate()
keep_trash()
for boot in (BOOT, NEXT_BOOT):
    check_directories("fd1a0434", "single-killed", boot, check)
