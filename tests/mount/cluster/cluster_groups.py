#!/usr/bin/env python3
# flags: timeout=120
# Members of one group on three mounts share the partitions. Partitions are reassigned when a
# member's broker crashes and when the group coordinator crashes. Every record is delivered, and
# members on other mounts see no error.
import threading

from three import *

PARTITIONS = 6


class Worker(threading.Thread):
    """Reads until its mount fails or it is asked to stop."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.node, self.lines, self.error = node, [], None
        self.fd = os.open(node.path("groups/g/topics/t"), os.O_RDONLY)

    def run(self):
        try:
            while True:
                self.lines += os.read(self.fd, 1 << 16).splitlines()
        except OSError as e:
            self.error = errno.errorcode[e.errno]


def shares(node):
    members = json.loads(node.read("groups/g/state"))["members"]
    return sorted(len(m["assignment"].get("t", [])) for m in members)


def produce(node, cnt):
    """Appends records to each partition. Some member must receive them."""
    global made
    new = [b"%d" % i for i in range(made, made + cnt)]
    made += cnt
    for i, line in enumerate(new):
        node.append(f"topics/t/{i % PARTITIONS}", line + b"\n")
    wait_until(lambda: set(new) <= {line for worker in workers for line in worker.lines}, 20,
               "every record is given")


def join(node):
    worker = Worker(node)
    workers.append(worker)
    worker.start()


def coordinator():
    parts = cluster[1].read("cluster/partitions") if cluster[1].process.poll() is None else \
        cluster[2].read("cluster/partitions")
    return int(re.search(rb"topic=__consumer_offsets partition=0 leader=(\d+)", parts)[1])


made, workers = 0, []
with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"num.partitions=%d\n" % PARTITIONS)
    cluster[2].make_group("g")
    cluster.wait_in_sync("t")
    # An error appears on the caller's mount, whichever broker coordinates the group.
    for node in cluster:
        assert_errno("EINVAL", node.append, "groups/g/seek", b"nonsense\n")
    for node in cluster:
        assert_eq([str(os.getpid())], re.findall(r" EINVAL .* pid=(\d+) .* groups/g/seek: ",
                                                 node.read("errors").decode()))
    for node in cluster:
        join(node)
    for node in cluster:
        wait_until(lambda node=node: shares(node) == [2, 2, 2], 20, "they share")
    produce(cluster[3], 60)
    assert all(worker.lines for worker in workers)

    first = coordinator()
    cluster[first].kill()
    rest = [node for node in cluster if node.number != first]
    for node in rest:
        wait_until(lambda node=node: shares(node) == [3, 3], 20, "two share")
    produce(rest[0], 60)

    # Next, kill a member's broker that is not the coordinator.
    cluster[first].start()
    cluster[first].wait_ready()
    cluster.wait_in_sync("t")
    join(cluster[first])
    wait_until(lambda: shares(cluster[first]) == [2, 2, 2], 20, "three again")
    produce(cluster[first], 60)
    second = next(node for node in cluster if node.number != coordinator())
    second.kill()
    rest = [node for node in cluster if node is not second]
    for node in rest:
        wait_until(lambda node=node: shares(node) == [3, 3], 20, "two share")
    produce(rest[0], 60)
    for worker in workers:
        if worker.node in rest and worker.node.number != first:
            assert_eq(None, worker.error)
    # Each member commits with the read that follows its last records.
    wait_until(lambda: len({node.read("groups/g/lag") for node in rest}) == 1, 10,
               "each mount says the same")
