#!/usr/bin/env python3
# flags: slow
# A reader of `join` keeps receiving generations after the group coordinator changes, and after its
# mount's broker is killed and restarts. The same applies to an HTTP member.
from three import *
from web import Web


def read_generation(fd: int) -> dict:
    return json.loads(os.read(fd, 1 << 16).splitlines()[-1])


def coordinator() -> int:
    said = cluster[1].read("cluster/partitions").decode()
    return int(re.search(r"topic=__consumer_offsets partition=0 leader=(\d+)", said)[1])


with Cluster("--set", "offsets.topic.num.partitions=1") as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    os.mkdir(cluster[1].path("groups/g"))
    cluster[1].append("groups/g/commit", b"t 0 0\n")
    cluster.wait_in_sync("__consumer_offsets")
    node = cluster[coordinator()]
    other = next(other for other in cluster if other is not node)
    with Web(mount=node.mnt) as web, opened(node.path("groups/g/join"), os.O_RDWR) as fd:
        os.write(fd, b"topics=t\n")
        before = read_generation(fd)["generation"]
        ask = "topics/t/messages?group_id=web&timeout=0"
        assert_eq(200, web.get(ask).status)
        node.append("cluster/control", b"drain %d\n" % node.number)
        wait_until(lambda: coordinator() not in (0, node.number), 30, "another one coordinates")
        assert_eq(before, json.loads(other.read("groups/g/state"))["generation"])
        os.write(fd, b"topics=t,u\n")
        before = read_generation(fd)["generation"]
        assert_eq(200, web.get(ask).status)
        os.kill(node.pid, signal.SIGKILL)
        assert_eq(200, web.get(ask).status)
        with opened(other.path("groups/g/join"), os.O_RDWR) as second:
            os.write(second, b"topics=t\n")
            assert read_generation(fd)["generation"] > before
        other.append("topics/t/0", b"one\n")
        got = web.get("topics/t/messages?group_id=web&timeout=20000")
        assert_eq(["one"], [m["value"] for m in got.json["messages"]], f"{got!r}")
