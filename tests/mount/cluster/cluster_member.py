#!/usr/bin/env python3
# flags: slow
# Checks the state of group members when the coordinator or their own broker crashes. A member in
# the middle of a record gets its rest. In the middle of a status file, or after the member was
# removed, it gets an error and never the remainder of something else. members/self shows the
# assignment before the member reads again.
import signal
from concurrent.futures import ThreadPoolExecutor

from three import *

BEGIN = b'{"top'


def coordinator():
    parts = next(node.read("cluster/partitions") for node in cluster if node.process.poll() is None)
    return cluster[int(re.search(rb"topic=__consumer_offsets partition=0 leader=(\d+)", parts)[1])]


def join(node, name, topic_name="t"):
    os.mkdir(node.path(f"groups/{name}"))
    node.append(f"groups/{name}/config", b"commit=manual\n")
    return os.open(node.path(f"groups/{name}/topics/{topic_name}"), os.O_RDONLY)


def holds(node, group):
    return json.loads(node.read(f"{group}/members/self"))["assignment"]


def rest(fd):
    return json.loads(BEGIN + os.read(fd, 1 << 16))["value"]


def check_own_broker():
    """The member's broker is the coordinator in the first round, but not in the second."""
    node = coordinator()
    fd = join(node, "own", "t.json")
    for value in ("one", "two"):
        assert_eq(BEGIN, os.read(fd, len(BEGIN)))
        with opened(node.path("groups/own/lag"), os.O_RDONLY) as unread:
            os.kill(node.pid, signal.SIGKILL)
            assert_eq(value, rest(fd))
            assert_eq(b"TOPIC", os.read(unread, 1 << 16)[:5])
    os.close(fd)
    cluster.wait_in_sync("__consumer_offsets")


def join_amid(node):
    fd = join(node, f"amid{node.number}", "t.json")
    assert_eq(BEGIN, os.read(fd, len(BEGIN)))
    return fd


with ThreadPoolExecutor() as pool, Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"num.partitions=1\n")
    cluster.wait_in_sync("t")
    cluster[1].append("topics/t/0", b"one\ntwo\n")
    os.mkdir(cluster[1].path("groups/none"))
    cluster.wait_in_sync("__consumer_offsets")
    check_own_broker()

    dying = coordinator()
    left = [node for node in cluster if node is not dying]
    streams, whole, half = {}, {}, {}
    for n in left:
        streams[n] = join(n, f"g{n.number}")
        assert_eq(b"one\n", os.read(streams[n], 4))
        assert_eq({"t": [0]}, holds(n, f"groups/g{n.number}"))
        for files, size in ((whole, 1 << 16), (half, 5)):
            files[n] = os.open(n.path(f"groups/g{n.number}/lag"), os.O_RDONLY)
            assert_eq(b"TOPIC", os.read(files[n], size)[:5])
    torn = [join_amid(n) for n in left]
    removed = join_amid(dying)
    state = f"groups/amid{dying.number}/state"
    assert json.loads(dying.read(state))["members"]
    # These reads are in flight to the broker that is paused.
    os.kill(dying.pid, signal.SIGSTOP)
    for done in [pool.submit(rest, fd) for fd in torn]:
        assert_eq("one", done.result())
    for n in left:
        assert_eq({"t": [0]}, holds(n, f"groups/g{n.number}"))
        assert_eq(b"", os.read(whole[n], 1 << 16))
        assert_errno("ESTALE", os.read, half[n], 1 << 16)
        assert_eq(b"two\n", os.read(streams[n], 4))
        n.append(f"groups/g{n.number}/commit", b"t 0 1\n")
        assert_eq(b"1\n", n.read(f"groups/g{n.number}/offsets/t/0"))
    wait_until(lambda: not json.loads(left[0].read(state))["members"], 30, "the member is removed")
    os.kill(dying.pid, signal.SIGCONT)
    cluster.converge()
    cluster.wait_in_sync("__consumer_offsets")
    assert_errno("ESTALE", os.read, removed, 1 << 16)
    assert_eq(BEGIN, os.read(removed, len(BEGIN)))
    assert_eq("one", rest(removed))
