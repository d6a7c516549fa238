#!/usr/bin/env python3
# flags: waits
"""`health` reports a disk without inodes, and retention that a future timestamp blocks."""
from health import await_clear, await_problem, matching
from t import *

YEAR_MS = 365 * 86400000


def leave_inodes(cnt):
    while (free := os.statvfs(DATA).f_favail) > cnt:
        os.close(os.open(f"{DATA}/eaten/{free}.{time.time_ns()}", os.O_CREAT))


def check_inodes():
    os.mkdir(DATA + "/eaten")
    leave_inodes(60)
    await_problem("inodes-low", "brokers/1", "of 1,000 inodes")
    leave_inodes(8)
    await_problem("inodes-exhausted", "brokers/1")
    run("rm", "-r", DATA + "/eaten")
    await_clear("inodes-exhausted")
    await_clear("inodes-low")


def check_retention():
    make_topic("young")
    make_topic("local", 1, "retention.ms=100")
    make_topic("tiered", 1, "retention.ms=1h", "remote.storage.enable=true",
               "remote.upload.interval.ms=10")
    for name in "young", "local", "tiered":
        append(name + "/0.json", b'{"value":"x","timestamp":%d}\n' % (time.time() * 1000 + YEAR_MS))
    for name in "local", "tiered":
        await_problem("retention-blocked", "topics/" + name, "partition 0, .* offset 1 .* 364d")
        append("../cluster/control", f"delete-records {name} 0 1\n".encode())
        await_clear("retention-blocked", "topics/" + name)
    assert_eq([], matching("retention-blocked"))


os.mkdir(CASE_DIR + "/store")
os.makedirs(DATA, exist_ok=True)
run("mount", "-t", "tmpfs", "-o", "size=4g,nr_inodes=1000,mode=700", "none", DATA, cwd="/")
try:
    with Broker("--set", "log.retention.check.interval.ms=50",
                "--set", f"remote.storage.url=file://{CASE_DIR}/store"):
        check_inodes()
        check_retention()
finally:
    run("umount", "-l", DATA, cwd="/")
