#!/usr/bin/env python3
# flags: slow
# A lookup under a topic that is deleted concurrently completes, and may fail only with ENOENT, even
# if the group coordinator's response predates the deletion.
from three import *


def controls() -> tuple[int, int]:
    """Returns the controller and its term."""
    number, term = re.findall(rb"(?:id|term)=(\d+)", other.read("cluster/controller"))
    return int(number), int(term)


def leads_again() -> bool:
    other.append("cluster/control", b"elect __consumer_offsets\n")
    return coordinator.status("__consumer_offsets")[0]["leader"] == str(coordinator.number)


with Cluster() as cluster:
    coordinator, other, _ = cluster
    os.mkdir(other.path("groups/g"))
    # The group coordinator must be a different broker than the controller.
    while controls()[0] == coordinator.number:
        term = controls()[1]
        os.kill(coordinator.pid, signal.SIGKILL)
        wait_until(lambda term=term: controls()[0] and controls()[1] > term, 20, "a controller")
        cluster.wait_in_sync("__consumer_offsets")
    wait_until(leads_again, 20, "the first one coordinates the groups")

    with Mount("m", [node.port for node in cluster]) as mount:
        for _ in range(3):
            os.mkdir(mount.path("topics/t"))
            os.kill(coordinator.pid, signal.SIGSTOP)
            with Child(os.stat, mount.path("groups/g/offsets/t/0")) as looks, \
                    Child(os.rmdir, other.path("topics/t")) as removes:
                wait_until(lambda: "t" not in os.listdir(mount.path("topics")), 20, "it is gone")
                os.kill(coordinator.pid, signal.SIGCONT)
                removes.result()
                # On a slow machine, the request may have gone to another broker before the
                # deletion.
                with contextlib.suppress(FileNotFoundError):
                    looks.result()
