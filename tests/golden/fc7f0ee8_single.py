#!/usr/bin/env python3
# flags: timeout=120
# A broker's data directory from release 0.2.0 opens whole after kill -9, with and
# without a reboot. lib/releases.py and lib/release_fc7f0ee8.py have the contents and the checks.
from lib.release_fc7f0ee8 import check, check_contents
from lib.releases import BOOT, NEXT_BOOT, check_directories, isolate

isolate()
check_contents("single-killed")
for boot in (BOOT, NEXT_BOOT):
    check_directories("fc7f0ee8", "single-killed", boot, check)
