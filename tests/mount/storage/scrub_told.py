#!/usr/bin/env python3
# The scrubber rereads closed segments. Corruption appears in status, metrics and the log before a
# client reads it, and intact data is still served.
from health import await_clear, await_problem
from t import *
from web import Web


def damage():
    with open(f"{MNT}/metrics", encoding="utf-8") as f:
        return int(re.search(r"^topicfs_damage_total (\d+)$", f.read(), re.M)[1])


with Broker("--set", "log.scrub.interval.ms=500") as broker:
    make_topic("t", 1, "segment.bytes=4096")
    for n in range(300):
        append("t/0", b"line %d is a line\n" % n)
    while sum(f.endswith(".data") for f in os.listdir(f"{DATA}/t-0")) < 3:
        append("t/0", b"one more line\n")
    base = sorted(f for f in os.listdir(f"{DATA}/t-0") if f.endswith(".data"))[1]
    assert b"damaged" not in read("t/status") and damage() == 0
    expect_log(rf"ERROR t-0: t-0/{base} at \d+: the values do not match their checksum")
    with open(f"{DATA}/t-0/{base}", "r+b") as f:
        f.seek(20)
        f.write(b"X")
    wait_until(lambda: read("t/status").endswith(b" damaged=1\n"), 30, "status tells it")
    assert_eq(1, damage())
    with Web() as web:
        assert_eq(1, web.get("topics/t").json["partitions"][0]["damaged"])
    assert_eq(b"line 0 is a line\n", run("head -n 1 t/0"))
    await_problem("records-corrupt", "brokers/1/topics/t/0")
    assert_errno("EIO", read, "t/0")
    await_problem("io-errors", "brokers/1")
    append("../cluster/control", b"delete-records t 0 latest\n")
    await_clear("records-corrupt")
    broker.restart()
    await_clear("io-errors")
