#!/usr/bin/env python3
# flags: slow waits timeout=120
# Three brokers show one namespace. A change on any mount is in effect on all mounts when the call
# returns, also after the controller was killed.
from three import *

with Cluster() as cluster:
    one, two, three = cluster
    assert_eq(["1", "2", "3"], [line.split()[0][3:] for line in
                                one.read("cluster/brokers").decode().splitlines()])
    os.mkdir(one.path("topics/t"))
    for node in cluster:
        assert_eq(True, os.path.isdir(node.path("topics/t")))
    two.append("topics/t/config", b"num.partitions=3\n")
    os.chmod(three.path("topics/t"), 0o700)
    for node in cluster:
        assert_eq(3, len(node.status("t")))
        assert_eq(0o700, os.stat(node.path("topics/t")).st_mode & 0o777)
        assert_eq({"1", "2", "3"}, {part["leader"] for part in node.status("t")})
        assert b"replication.factor=3\n" in node.read("topics/t/config")
        assert b"min.insync.replicas=2\n" in node.read("topics/t/config")
    assert_errno("EEXIST", os.mkdir, three.path("topics/t"))
    assert_eq([], os.listdir(one.path("transactions")))

    # A deleted name can be reused immediately, even if another broker coordinates the groups.
    with Mount("m", [node.port for node in cluster]) as mount:
        for node in (*cluster, mount):
            for _ in range(50):
                os.mkdir(node.path("groups/g"))
                os.rmdir(node.path("groups/g"))

    # A second broker with the same node ID exits with an error message.
    twin = Node(2, cluster.list, ())
    twin.data, twin.log = CASE_DIR + "/twin", CASE_DIR + "/log.twin"
    port, = free_ports(1)
    twin.argv = [TOPICFS, "broker", "--mount", CASE_DIR + "/twin.mnt", "--data", twin.data,
                 "--node", "2", "--listen", f"127.0.0.1:{port}", "--cluster",
                 cluster.list.replace(cluster.list.split(",")[1], f"2@127.0.0.1:{port}")]
    expect_log("ERROR cluster: .*another broker with node ID 2 is running")
    twin.start()
    assert_eq(1, twin.process.wait(READY_S))
    assert "another broker with node ID 2 is running" in twin.said(), twin.said()

    # A broker with a copy of the data directory is rejected too.
    two.append("topics/t/0", b"before\n")
    shutil.copytree(two.data, CASE_DIR + "/copy", ignore=shutil.ignore_patterns("socket", "*.new"))
    twin.argv[twin.argv.index("--data") + 1] = CASE_DIR + "/copy"
    twin.start()
    wait_until(lambda: all(f"broker {n}: rejected the connection: another broker with node ID"
                           " 2 is running" in twin.said() for n in (1, 3)), 20, "both refuse it")
    assert b"state=down" not in one.read("cluster/brokers")
    two.append("topics/t/0", b"after\n")
    twin.process.terminate()
    twin.process.wait(READY_S)

    number = int(one.read("cluster/controller").split()[0][3:])
    cluster[number].kill()
    rest = [node for node in cluster if node.number != number]
    os.mkdir(rest[0].path("topics/after"))
    assert_eq(True, os.path.isdir(rest[1].path("topics/after")))
    assert_eq(1, rest[0].read("cluster/brokers").count(b"state=down"))
    cluster[number].start()
    cluster[number].wait_ready()
    assert_eq(True, os.path.isdir(cluster[number].path("topics/after")))
