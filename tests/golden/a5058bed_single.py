#!/usr/bin/env python3
# flags: timeout=120
# A broker's data directory from release a5058bed opens whole: after a shutdown, after
# kill -9, and after kill -9 and a reboot. lib/releases.py has the contents and the checks.
from lib.releases import BOOT, NEXT_BOOT, check_directories, isolate

isolate()
check_directories("a5058bed", "single-clean", NEXT_BOOT)
check_directories("a5058bed", "single-killed", BOOT)
check_directories("a5058bed", "single-killed", NEXT_BOOT)
