#!/usr/bin/env python3
# flags: timeout=180
# The data directories of a cluster from release 0.2.0 open whole after kill -9, with and
# without a reboot. lib/releases.py and lib/release_fc7f0ee8.py have the contents and the checks.
from lib.release_fc7f0ee8 import check, check_contents
from lib.releases import BOOT, NEXT_BOOT, check_directories, isolate

isolate()
check_contents("cluster-killed")
for boot in (BOOT, NEXT_BOOT):
    check_directories("fc7f0ee8", "cluster-killed", boot, check)
