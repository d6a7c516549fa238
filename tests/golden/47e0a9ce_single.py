#!/usr/bin/env python3
# flags: timeout=120
# A broker's data directory from release 0.4.0 opens whole after kill -9, with and
# without a reboot. lib/releases.py and lib/release_47e0a9ce.py have the contents and the checks.
from lib.release_47e0a9ce import SAME_BOOT, check, check_contents
from lib.release_fd1a0434 import keep_trash
from lib.releases import NEXT_BOOT, check_directories, isolate

isolate()
keep_trash()
check_contents("single-killed")
for boot in (SAME_BOOT, NEXT_BOOT):
    check_directories("47e0a9ce", "single-killed", boot, check)
