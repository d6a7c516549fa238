#!/usr/bin/env python3
# flags: quick
# A link copies records at their offsets, follows topics, partitions and settings, and keeps writers
# out until a promotion.
from health import await_clear, await_problem
from sites import *

with Site("a") as a, Site("b") as b:
    source, mirror = a.any, b.any
    a.create("orders", 2, "retention.ms=123456789")
    a.create("other")
    source.append("topics/orders/0", b"".join(b"%d\n" % i for i in range(100)))
    source.append("topics/orders/1.json", b'{"key":"k","value":null,"headers":{"h":"v"}}\n')
    source.append("cluster/control", b"delete-records orders 0 40\n")
    link = b.link(a, "topics=orders, billing\\..*", "topic.segment.bytes=4096")
    link.wait_copied(a, "orders")
    assert_eq("40", mirror.status("orders")[0]["start"])
    assert_eq("l", mirror.status("orders")[0]["mirror"])
    assert not b.has("other")
    assert_eq(61, link.metric("mirror_records_total"))
    assert_errno("EROFS", mirror.append, "topics/orders/0", b"x\n")
    b.create("dead")
    mirror.append("topics/dead/0.json", b'{"value":"x","headers":{"dlq.topic":"orders"}}\n')
    assert_errno("EROFS", mirror.append, "topics/dead/redrive", b"start\n")
    assert_errno("EPERM", mirror.append, "topics/orders/config", b"num.partitions=5\n")
    assert_errno("EBUSY", os.rmdir, link.path(""))

    a.create("billing.eu")
    source.append("topics/orders/config", b"num.partitions=3\nretention.ms=987654321\n")
    source.append("topics/orders/2", b"new\n")
    source.append("topics/billing.eu/0", b"eu\n")
    link.wait_copied(a, "orders", "billing.eu")
    wait_until(lambda: b"retention.ms=987654321\n" in mirror.read("topics/orders/config"))
    assert b"\nsegment.bytes=4096\n" in mirror.read("topics/orders/config")

    a.create("billing.stamped", 1, "message.timestamp.type=LogAppendTime")
    for codec in "none", "zstd":
        run("kcat", "-P", "-b", a.address, "-t", "billing.stamped", "-z", codec, cwd=CASE_DIR,
            stdin=b"a line that compresses well\n" * 50)
    link.wait_copied(a, "billing.stamped")
    assert_eq(100, run("kcat", "-CeJ", "-b", b.address, "-t", "billing.stamped", "-X",
                       "fetch.wait.max.ms=1", cwd=CASE_DIR).count(b'"tstype":"logappend"'))

    link.do("pause orders")
    link.wait_state("orders", "paused", "paused", "paused")
    await_problem("mirror-paused", "topics/orders", mount=mirror.mnt)
    source.append("topics/orders/2", b"while paused\n")
    link.wait(lambda: [row["lag"] for row in link.rows("orders")] == [""] * 3, "an unknown lag")
    source.append("topics/billing.eu/0", b"later\n")
    link.wait_copied(a, "billing.eu")
    assert_eq(1, b.ends("orders")[2])
    link.fails("EBUSY", "orders-2 is paused", "promote orders")
    mirror.restart(kills=True)
    link.do("resume orders")
    await_clear("mirror-paused", mount=mirror.mnt)

    link.do("promote orders")
    assert_eq(["promoted"] * 3, [row["state"] for row in link.rows("orders")])
    assert_eq(a.records("orders", 2), b.records("orders", 2))
    mirror.append("topics/orders/2", b"local\n")
    assert_errno("EROFS", mirror.append, "topics/billing.eu/0", b"x\n")

    assert "differences: 0" in link.verify("orders")
    source.append("topics/orders/2", b"stray\n")
    report = link.verify("orders")
    assert 'partition=2 offset=2 difference="the source continues here"\n' in report, report
    assert "result=EBADMSG" in report, report
    assert "differences: 0" in link.verify("billing.eu")
    link.wait_state("orders", "promoted", "promoted", "split")
    await_problem("mirror-split", "topics/orders", "offsets 2 to 2", mirror.mnt)
    assert_eq(1, link.metric("mirror_partitions", ',state="split"'))
    assert b"split: the source has offsets 2 to 2 of orders-2" in mirror.read("errors")
    assert_eq(b"new\nwhile paused\nlocal\n", mirror.read("topics/orders/2"))

    # The restarted link knows a partition's lag only after its first fetch.
    link.wait(lambda: any("topic=billing.eu " in line and " lag=0" in line
                          for line in link.read("status").splitlines()), "the lag is known")
    source.kill()
    link.wait(lambda: link.head()["state"] == "failing", "the link fails")
    link.fails("EHOSTUNREACH", "127.0.0.1", "promote all")
    link.do("failover all")
    report = link.read("report")
    assert "topic=billing.eu partitions=1 lag=0 unknown=0\n" in report, report
    mirror.append("topics/billing.eu/0", b"local\n")
    os.rmdir(link.path(""))
    await_clear("mirror-split", mount=mirror.mnt)
    mirror.restart()
    mirror.append("topics/billing.eu/0", b"again\n")
    assert_eq(b"eu\nlater\nlocal\nagain\n", mirror.read("topics/billing.eu/0"))
