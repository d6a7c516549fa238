#!/usr/bin/env python3
# A broker whose data is on overlayfs, as in a container without a volume, finds its records in the
# page cache. cachestat() reports no pages for a file of an overlay.
import t as lib
from t import *

LINES = (b"x" * 999 + b"\n") * 8000


def read_bytes(pid):
    with open(f"/proc/{pid}/io") as f:
        return int(f.read().split()[1])


for name in ("lower", "upper", "work", "disk"):
    os.mkdir(name)
if subprocess.call(["mount", "-t", "overlay", "-o", "lowerdir=lower,upperdir=upper,workdir=work",
                    "overlay", "disk"]):
    skip("cannot mount an overlay here")
try:
    lib.DATA = CASE_DIR + "/disk/data"
    # /proc does not count the reads of io_uring.
    with Broker("--set", "journal.bytes=0", "--set", "io.refuse=io_uring") as broker:
        make_topic("t")
        append("t/0", LINES)
        assert_eq(LINES, read("t/0"))
        before = read_bytes(broker.pid)
        assert_eq(LINES, read("t/0"))
        ratio = (read_bytes(broker.pid) - before) / len(LINES)
        assert ratio < 2, f"the broker has read each byte {ratio:.1f} times"
finally:
    run("umount", "-l", "disk", cwd=CASE_DIR)
