#!/usr/bin/env python3
# flags: timeout=120
# Any mount accepts a write to any partition. When the write returns, every mount shows the records
# and the new size. With too few in-sync replicas, the write fails with EROFS.
from three import *

with Cluster() as cluster:
    one, two, three = cluster
    os.mkdir(one.path("topics/t"))
    one.append("topics/t/config", b"num.partitions=3\n")
    wanted = {number: b"" for number in range(3)}
    for i in range(90):
        number, what = i // 3 % 3, b"line %d\n" % i
        cluster[i % 3 + 1].append(f"topics/t/{number}", what)
        wanted[number] += what
        for node in cluster:
            assert_eq(len(wanted[number]), os.stat(node.path(f"topics/t/{number}")).st_size)
            assert_eq(wanted[number], node.read(f"topics/t/{number}"))

    # The leader assigns a record's offset, whichever mount it was written to.
    for node in cluster:
        with opened(node.path("topics/t/by-key/anna"), os.O_RDWR) as fd:
            os.write(fd, b"a chair\n")
            answer = json.loads(os.read(fd, 1000))
        name = f"topics/t/{answer['partition']}@{answer['offset']}..{answer['offset'] + 1}.json"
        found, = [json.loads(line) for line in one.read(name).splitlines()]
        assert_eq(["anna", "a chair"], [found["key"], found["value"]])

    for node in cluster:
        with opened(node.path("topics/t/1"), os.O_WRONLY | os.O_APPEND) as fd:
            for _ in range(20):
                os.write(fd, b"synced\n")
                os.fsync(fd)
    assert_eq(60, one.read("topics/t/1").count(b"synced\n"))

    for i in range(12):
        os.mkdir(one.path(f"topics/new{i}"))
        one.append(f"topics/new{i}/0", b"first\n")
        assert_eq(b"first\n", one.read(f"topics/new{i}/0"))

    # A reader that is blocked on another mount wakes up.
    end = three.read("topics/t/2").count(b"\n")
    waits_at = three.path(f"topics/t/2@{end}")
    with Child(lambda: os.read(os.open(waits_at, os.O_RDONLY), 100)) as child:
        two.append("topics/t/2", b"wake up\n")
        assert_eq(b"wake up\n", child.result())

    one.append("topics/t/config", b"min.insync.replicas=3\n")
    two.kill()
    wait_until(lambda: all(b"state=down" in node.read("cluster/brokers") for node in (one, three)),
               10, "it is known that a broker is gone")
    assert_errno("EROFS", three.append, "topics/t/0", b"refused\n")
    assert_errno("EROFS", one.append, "topics/t/0", b"refused\n")
    assert b"2 replicas are in sync, but min.insync.replicas is 3" in one.read("errors")
    two.start()
    two.wait_ready()
    cluster.wait_in_sync("t")
    one.append("topics/t/0", b"taken\n")
    assert two.read("topics/t/0").endswith(b"\ntaken\n")
    assert b"refused" not in two.read("topics/t/0")

    # All brokers stop together, so no quorum is left to approve their shutdown.
    for node in cluster:
        node.process.terminate()
    for node in cluster:
        assert_eq(0, node.process.wait(STOP_S))
        assert_eq([], re.findall("shutdown stops waiting.*", node.said()), f"broker {node.number}")
