#!/usr/bin/env python3
# flags: slow timeout=180
# `rebalance` gives a new broker its share. It has a dry run, limits the moves in flight, can be
# canceled, and survives the loss of the controller. With auto.leader.rebalance.enable=false it
# still moves leadership.
from three import *

LINES = (b"x" * 999 + b"\n") * 50
PAUSED = ("--set", "leader.replication.throttled.rate=0")


def control(node, text):
    with opened(node.path("cluster/control"), os.O_WRONLY) as fd:
        os.write(fd, text.encode() + b"\n")


def rejects(node, text, code):
    try:
        control(node, text)
    except OSError as e:
        assert_eq(code, e.errno, text)
    else:
        fail(f"{text} was accepted")


def jobs(node, kind=""):
    return [line for line in node.read("cluster/control").decode().splitlines()
            if line.startswith(kind)]


def plan(node):
    control(node, "rebalance dry-run\r\n")
    return node.read("cluster/plan").decode().splitlines()


def counts(field):
    return collections.Counter(int(n) for part in new.status("t") for n in part[field].split(","))


def restart(node):
    node.start()
    node.wait_ready()


with Cluster("--set", "offsets.topic.num.partitions=1", "--set", "rebalance.max.moves=2", "--set",
             "auto.leader.rebalance.enable=false", *PAUSED) as cluster:
    control(cluster[1], "create t num.partitions=12")
    for i in range(12):
        cluster[1].append(f"topics/t/{i}", LINES)
    assert_eq("total partitions=0 replicas=0 bytes=0", plan(cluster[2])[0])
    address = f"4@127.0.0.1:{free_ports(1)[0]}"
    control(cluster[1], f"add {address}")
    rejects(cluster[1], "rebalance", errno.EBUSY)
    new = cluster.nodes[4] = Node(4, f"{address},{cluster.list}", tuple(cluster[1].argv[12:]))
    restart(new)
    cluster.converge()
    rejects(new, "rebalance now", errno.EINVAL)
    rejects(new, "rebalance\nelect t", errno.EINVAL)
    denied = subprocess.run(["sh", "-c", "echo rebalance >control"], cwd=new.path("cluster"),
                            user=65534, stderr=subprocess.DEVNULL, check=False)
    assert denied.returncode, "another user started a rebalance"

    lines = plan(new)
    total = dict(word.split("=") for word in lines[0].split()[1:])
    assert_eq("9", total["replicas"])
    assert 9 * len(LINES) <= int(total["bytes"]) < 10 * len(LINES), lines[0]
    assert lines[4].startswith("broker 4 replicas=0,9 leaders=0,3 bytes=0,"), lines[4]
    assert_eq(int(total["partitions"]), len(lines[5:]))
    assert_eq([], jobs(new), "a dry run moves nothing")

    control(new, "rebalance")
    wait_until(lambda: jobs(new, "reassign"), 20, "moves have started")
    assert_eq(2, len(jobs(new, "reassign")))
    assert re.fullmatch(rf"rebalance \d+ of {total['partitions']} partitions", jobs(new)[0])
    control(cluster[2], "rebalance cancel")
    cluster.converge()
    assert_eq([], jobs(new, "rebalance"))
    control(new, "rebalance")

    controller = cluster[int(new.read("cluster/controller").split()[0][3:])]
    controller.kill()
    other = cluster[2 if controller.number == 1 else 1]
    wait_until(lambda: f"waiting for broker {controller.number}" in jobs(other)[0], 30, "it waits")
    for node in [controller] + [node for node in cluster if node is not controller]:
        if node is not controller:
            node.stop()
        del node.argv[-len(PAUSED):]
        restart(node)
    wait_until(lambda: not jobs(new), 90, "the rebalance has finished")
    assert_eq(dict.fromkeys(range(1, 5), 9), counts("replicas"))
    assert_eq(dict.fromkeys(range(1, 5), 3), counts("leader"))
    assert_eq("total partitions=0 replicas=0 bytes=0", plan(new)[0])
    for i in range(12):
        assert_eq(LINES, new.read(f"topics/t/{i}"))

    # Outside a rebalance, only a leaving replica gives up leadership. The controller visits topics
    # in the order of their names, so it has skipped t when it moves the leader of u.
    first, second, third = new.status("t")[0]["replicas"].split(",")
    control(new, f"reassign t 0 {second},{first},{third}")
    control(new, "create u replication.factor=1")
    target = str(int(new.status("u")[0]["leader"]) % 4 + 1)
    control(new, f"reassign u 0 {target}")
    wait_until(lambda: new.status("u")[0]["replicas"] == target, 20, "u has moved")
    assert_eq(first, new.status("t")[0]["leader"])
    control(new, "elect t")
    assert_eq(second, new.status("t")[0]["leader"])
