#!/usr/bin/env python3
# flags: slow timeout=120
# While a writer runs, a new broker joins three brokers that were not configured with it and takes
# over a partition. Another broker is drained and removed. Operator mistakes are rejected with a
# reason.
import glob
import threading

from three import *

# A broker that stalls for the session timeout counts as down, and `remove` then accepts it.
OPTIONS = ("--set", "offsets.topic.num.partitions=1", "--set", "broker.session.timeout.ms=9s")


def control(text):
    with opened(one.path("cluster/control"), os.O_WRONLY) as fd:
        os.write(fd, text.encode())


def is_refused(name, sentence, text):
    assert_errno(name, control, text)
    said = one.read("errors").decode().splitlines()[-1]
    assert sentence in said, said


def jobs():
    return one.read("cluster/control").decode().splitlines()


def keeps(number):
    """Returns the partitions of which this broker hosts a replica."""
    return sum(str(number) in re.search(r"replicas=(\S+)", line)[1].split(",")
               for line in one.read("cluster/partitions").decode().splitlines())


def state(number):
    line, = re.findall(rf"^id={number} .*state=(\S+)", one.read("cluster/brokers").decode(), re.M)
    return line


def nobody_is_refused():
    """True if no connection was rejected for longer than the brokers' reconnect delay."""
    metrics = four.read("metrics").decode()
    refused.setdefault(re.search(r'rejected_total{reason="refused"} .*', metrics)[0],
                       time.monotonic())
    return time.monotonic() - max(refused.values()) > 1.5


def write():
    while not is_over.is_set():
        lines.append(b"%d\n" % len(lines))
        two.append("topics/t/0", lines[-1])


refused = {}  # rejection count: time first seen
lines, is_over = [], threading.Event()
with Cluster(*OPTIONS) as cluster:
    one, two, three = cluster
    port, = free_ports(1)
    four = Node(4, f"4@127.0.0.1:{port},2@127.0.0.1:{two.port}", OPTIONS)
    cluster.nodes[4] = four
    os.mkdir(one.path("topics/t"))
    writer = threading.Thread(target=write, daemon=True)
    writer.start()

    is_refused("EEXIST", "broker 2 is already in the cluster", "add 2@127.0.0.1:1")
    is_refused("EEXIST", "is already the address of broker 3", f"add 4@127.0.0.1:{three.port}")
    is_refused("EINVAL", "not a HOST:PORT", "add 4@some..where:1")
    assert "without --certs" in one.read("errors").decode().splitlines()[-1]
    control(f"add 5@127.0.0.1:{port}")
    assert_eq([f"add 5@127.0.0.1:{port}"], jobs())
    is_refused("EINVAL", "has not joined yet", "reassign t 0 5,2,3")
    four.start()
    wait_until(lambda: jobs()[0].endswith("refused: this is broker 4, not 5"), 10, "it is told")
    control("remove 5")
    control(f"add 4@127.0.0.1:{port}")
    four.wait_ready()
    assert_eq("up", state(4))
    assert_eq([], jobs())
    wait_until(nobody_is_refused, 10, "broker 5 is not looked for where broker 4 is")

    is_refused("ENOENT", "there is no broker 5", "reassign t 0 5,2,3")
    is_refused("EINVAL", "replication.factor of topic t is 3", "reassign t 0 4")
    control("reassign t 0 4,2,3")
    wait_until(lambda: not jobs(), 30, "it has moved")
    assert_eq(("4", "4,2,3", "4,2,3"),
              tuple(one.status("t")[0][word] for word in ("leader", "replicas", "isr")))

    is_refused("EBUSY", "is up and hosts replicas", "remove 3")
    control("drain 3")
    assert_eq("draining", state(3))
    wait_until(lambda: not keeps(3), 30, "it keeps nothing")
    assert_eq([], jobs())
    wait_until(lambda: not glob.glob(three.data + "/t-0*"), 10, "its files are gone")
    control("remove 3")
    assert_eq(0, three.process.wait(20), "status of the removed broker")
    assert "was removed" in three.said()
    is_refused("ENOENT", "there is no broker 3", "remove 3")
    three.start()
    wait_until(lambda: "this broker was removed" in three.said(), 10, "it does not come back")
    control(f"add 3@127.0.0.1:{three.port}")
    three.wait_ready()
    assert_eq("up", state(3))

    is_over.set()
    writer.join(40)
    assert_eq(b"".join(lines), four.read("topics/t/0"))

    control("drain 3")
    control("drain 4")
    assert "a single replica" not in one.read("errors").decode()
    control("drain 2")
    assert "only broker 1 hosts partitions now" in one.read("errors").decode()
