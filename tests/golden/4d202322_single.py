#!/usr/bin/env python3
# flags: timeout=120
# A broker's data directory from release 0.5.0 opens whole: after a shutdown, after kill -9,
# and after kill -9 and a reboot. lib/release_4d202322.py has the contents and the checks.
from lib.release_4d202322 import check, check_completed, check_contents
from lib.release_fd1a0434 import keep_trash
from lib.releases import NEXT_BOOT, check_directories, isolate

isolate()
keep_trash()
check_contents("single-clean")
same_boot = check_contents("single-killed")["boot"]
for state, boot in ("clean", NEXT_BOOT), ("killed", same_boot), ("killed", NEXT_BOOT):
    check_directories("4d202322", "single-" + state, boot, check, check_completed)
