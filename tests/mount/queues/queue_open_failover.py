#!/usr/bin/env python3
# flags: slow timeout=120
# A stream that is being opened when the coordinator dies is opened once on the next coordinator,
# although that coordinator also asks the mount to reopen its streams.
from queues import *
from three import *


def work(mount: str) -> list[str]:
    with Worker("q", mount=mount) as worker:
        values = [worker.take()["value"], worker.take()["value"]]
        with open(mount + "/groups/q/state", encoding="utf-8") as f:
            assert_eq(2, len(json.load(f)["members"]))
        return values


with Cluster() as cluster, Mount("m", [node.port for node in cluster]) as client:
    os.mkdir(client.path("topics/t"))
    client.make_group("q")
    client.append("groups/q/config", b"mode=queue\n")
    client.append("topics/t/0", b"0\n1\n2\n")
    cluster.converge("t")
    coordinator = cluster[int(cluster[1].status("__consumer_offsets")[0]["leader"])]
    # Because of this lease, the next coordinator sends the mount a roll call.
    with Worker("q", mount=client.mnt) as holder:
        holder.take("0")
        os.kill(coordinator.pid, signal.SIGSTOP)
        with Child(work, client.mnt) as opener:
            wait_until(opener.is_waiting)
            coordinator.kill()
            assert_eq(["1", "2"], opener.result(30))
