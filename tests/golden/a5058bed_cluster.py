#!/usr/bin/env python3
# The data directories of a cluster from release a5058bed open whole: after a shutdown, after
# kill -9, and after kill -9 and a reboot. lib/a5058bed.py has the contents and the checks.
from lib.a5058bed import BOOT, NEXT_BOOT, check_directories, isolate

isolate()
check_directories("cluster-clean", 3, NEXT_BOOT)
check_directories("cluster-killed", 3, BOOT)
check_directories("cluster-killed", 3, NEXT_BOOT)
