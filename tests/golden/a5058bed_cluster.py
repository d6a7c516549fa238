#!/usr/bin/env python3
# flags: timeout=180
# The data directories of a cluster from release a5058bed open whole: after a shutdown, after
# kill -9, and after kill -9 and a reboot. lib/releases.py has the contents and the checks.
from lib.releases import BOOT, NEXT_BOOT, check_directories, isolate

isolate()
check_directories("a5058bed", "cluster-clean", NEXT_BOOT)
check_directories("a5058bed", "cluster-killed", BOOT)
check_directories("a5058bed", "cluster-killed", NEXT_BOOT)
