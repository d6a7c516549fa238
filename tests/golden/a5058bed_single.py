#!/usr/bin/env python3
# A broker's data directory from release a5058bed opens whole: after a shutdown, after
# kill -9, and after kill -9 and a reboot. lib/a5058bed.py has the contents and the checks.
from lib.a5058bed import BOOT, NEXT_BOOT, check_directories, isolate

isolate()
check_directories("single-clean", 1, NEXT_BOOT)
check_directories("single-killed", 1, BOOT)
check_directories("single-killed", 1, NEXT_BOOT)
