#!/usr/bin/env python3
# flags: slow timeout=120
# The broker that owns transactions crashes. A transaction without a commit decision is aborted, and
# its program gets an error. The next owner completes a decided transaction, even if the leader of
# one of its partitions is down too.
import threading

from three import *

ID = "transactions/pay"


def leader(node, topic_name, number=0):
    text = node.read("cluster/partitions").decode()
    return int(re.search(rf"topic={topic_name} partition={number} leader=(\d+)", text)[1])


def put(node, control, number, places):
    os.write(control, b"begin")
    for place in places:
        with opened(node.path(f"{ID}/topics/{place}"), os.O_WRONLY) as fd:
            os.write(fd, b"%d\n" % number)
    with opened(node.path(ID + "/offsets/g"), os.O_WRONLY) as fd:
        os.write(fd, b"in 0 %d\n" % number)


def commit(control, done):
    try:
        done.append(os.write(control, b"commit"))
    except OSError as e:
        done.append(errno.errorcode[e.errno])


with Cluster() as cluster:
    one = cluster[1]
    for name in ("in", "a"):
        os.mkdir(one.path("topics/" + name))
    one.append("cluster/control", b"create lone num.partitions=3 replication.factor=1\n")
    one.append("topics/in/0", b"x\n" * 9)
    os.mkdir(one.path("groups/g"))
    one.append("groups/g/config", b"commit=manual\n")
    os.mkdir(one.path(ID))
    cluster.wait_in_sync("a")
    cluster.wait_in_sync("__consumer_offsets")
    owner = cluster[leader(one, "__consumer_offsets")]
    part = next(i for i in range(3) if leader(one, "lone", i) != owner.number)
    holder = cluster[leader(one, "lone", part)]
    rest, = (node for node in cluster if node not in (owner, holder))
    with opened(rest.path(ID + "/control"), os.O_RDWR) as control:
        put(rest, control, 1, ("a/0", f"lone/{part}"))
        os.write(control, b"commit")
        put(rest, control, 2, ("a/0", f"lone/{part}"))
        holder.kill()
        done = []
        thread = threading.Thread(target=commit, args=(control, done))
        thread.start()
        # The commit is now irrevocable, but one partition cannot be written yet.
        wait_until(lambda: rest.read("topics/a/0") == b"1\n2\n", 20, "a part is committed")
        assert_eq([], done)
        owner.kill()
        holder.start()
        thread.join(25)
        assert_eq([6], done)
        holder.wait_ready()
        for node in (rest, holder):
            assert_eq([b"1\n2\n"] * 2, [node.read("topics/a/0"), node.read(f"topics/lone/{part}")])
            assert_eq(b"2", node.read("groups/g/offsets/in/0").split()[0])
        owner.start()
        owner.wait_ready()
        cluster.wait_in_sync("a")
        cluster.wait_in_sync("__consumer_offsets")
        # Leadership may return to the earlier broker, which also aborts a transaction.
        owner = cluster[leader(rest, "__consumer_offsets")]
    rest = next(node for node in cluster if node is not owner)
    with opened(rest.path(ID + "/control"), os.O_RDWR) as control:
        put(rest, control, 3, ("a/0",))
        owner.kill()
        assert_errno("ECONNABORTED", os.write, control, b"commit")
        put(rest, control, 4, ("a/0",))
        os.write(control, b"commit")
    for node in cluster:
        if node is not owner:
            assert_eq(b"1\n2\n4\n", node.read("topics/a/0"))
            assert_eq(b"4", node.read("groups/g/offsets/in/0").split()[0])
