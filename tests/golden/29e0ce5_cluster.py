#!/usr/bin/env python3
# flags: timeout=180
# A cluster of release 29e0ce5 that was stopped or killed starts with this version, keeps its data
# and completes the upgrade. lib/release_29e0ce5.py has the contents and the checks.
import os

from lib.release_29e0ce5 import check
from lib.releases import BOOT, NEXT_BOOT, STORE, isolate, set_boot, unpack, verify

isolate()
for name, boot in (("cluster-clean", NEXT_BOOT), ("cluster-killed", BOOT)):
    print(name, flush=True)
    shown = unpack("29e0ce5", name)
    os.mkdir(STORE)
    set_boot(boot)
    verify(*check(shown))
