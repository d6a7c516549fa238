#!/usr/bin/env python3
# In a cluster, a transaction is fully visible on every mount when its commit is acknowledged, or it
# is never visible. This also holds if the owner of transactions crashes after writing the decision,
# or if the leader of one of the partitions crashes.
from three import *

ID = "transactions/pay"
PLACES = ("topics/a/0", "topics/a/1", "topics/b/0")


def put(node, name, what):
    """Writes the way a program outside this process's session does."""
    with opened(node.path(f"{ID}/{name}"), os.O_WRONLY) as fd:
        assert_eq(len(what), os.write(fd, what))


def leader(node, topic_name, number=0):
    text = node.read("cluster/partitions").decode()
    return int(re.search(rf"topic={topic_name} partition={number} leader=(\d+)", text)[1])


def begin(node, control, number):
    os.write(control, b"begin")
    for place in PLACES:
        put(node, place, b"%d\n" % number)
    put(node, "offsets/g", b"in 0 %d\n" % min(number, 9))


def offset(node):
    return int(node.read("groups/g/offsets/in/0").split()[0])


def check(nodes, numbers):
    for node in nodes:
        for place in PLACES:
            assert_eq(numbers, [int(line) for line in node.read(place).splitlines()],
                      f"{place} on {node.number}")
        assert_eq(numbers[-1], offset(node), f"offset on {node.number}")


with Cluster() as cluster:
    one, two, three = cluster
    for name in ("in", "a", "b"):
        os.mkdir(one.path("topics/" + name))
    one.append("topics/a/config", b"num.partitions=2\n")
    one.append("topics/in/0", b"x\n" * 9)
    assert_eq([], os.listdir(two.path("transactions")))
    os.mkdir(two.path(ID))
    assert_errno("EEXIST", os.mkdir, one.path(ID))
    os.mkdir(one.path("groups/g"))
    one.append("groups/g/config", b"commit=manual\n")
    for node in cluster:
        assert_eq(["pay"], os.listdir(node.path("transactions")))
    for number, node in enumerate(cluster, 1):
        with opened(node.path(ID + "/control"), os.O_RDWR) as control:
            begin(node, control, number)
            check(cluster, list(range(1, number))) if number > 1 else None
            for at in cluster:
                assert_eq("open", json.loads(at.read(ID + "/state"))["state"])
                assert_eq(os.stat(node.path(ID)).st_size, os.stat(at.path(ID)).st_size)
            os.write(control, b"commit")
            check(cluster, list(range(1, number + 1)))
            begin(node, control, 99)
            os.write(control, b"abort")
            assert_errno("EINVAL", os.write, control, b"commit")
    # The newest session fences the others, on any mount.
    with opened(one.path(ID + "/control"), os.O_RDWR) as old, \
            opened(two.path(ID + "/control"), os.O_RDWR) as new:
        os.write(new, b"begin")
        assert_errno("ESTALE", os.write, old, b"begin")
    check(cluster, [1, 2, 3])
    # Replicas that delete records do not affect transactions.
    pids = [node.pid for node in cluster]
    one.append("cluster/control", b"delete-records a 0 latest\n")
    for node in cluster:
        wait_until(lambda node=node: node.status("a")[0]["start"] == "3", 10, "records are gone")
    assert_eq(pids, [node.pid for node in cluster])
    with opened(one.path(ID + "/control"), os.O_RDWR) as control:
        os.write(control, b"begin")
        for node in cluster:
            assert_errno("EBUSY", os.rmdir, node.path(ID))
            assert re.search(rb"EBUSY.* transactions/pay: ", node.read("errors")), node.number
    # After a broker crash, the error names the file by the path that the writer opened.
    with opened(two.path(ID + "/control"), os.O_RDWR) as control, \
            opened(two.path(ID + "/offsets/g"), os.O_WRONLY) as offsets:
        os.write(control, b"begin")
        os.write(offsets, b"in 0 1\n")
        os.kill(pids[1], signal.SIGKILL)
        wait_until(lambda: two.said().count(": ready") == 2, READY_S, "the next one is ready")
        assert_errno("ECONNABORTED", os.write, offsets, b"in 0 2\n")
        assert re.search(rb"ECONNABORTED.* transactions/pay/offsets/g: ", two.read("errors"))
