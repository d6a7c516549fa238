#!/usr/bin/env python3
# A cluster of release 29e0ce5 is upgraded under load, one process at a time: one broker by a clean
# stop, one after kill -9, one by a reload. Gateways and a client-only mount follow. Nothing is
# lost, duplicated or reordered, and the new leaders know the producers from before the upgrade.
# The groups are spread over the brokers when the last process has been upgraded.
from openmetrics import read_metrics
from three import *
from clients import *
from load import Load

OLD = release("29e0ce5")


def start_gateway(node, binary):
    gateways[node] = Kafka(mount=node.mnt, listen=addresses[node], binary=binary)


def settle():
    for name in ("plain", "txn", "idle"):
        cluster.wait_in_sync(name)
    load.wait_for_progress()


def have_leaders_returned():
    return all(part["isr"] == part["replicas"] and part["leader"] == part["replicas"].split(",")[0]
               for node in cluster for name in ("plain", "txn") for part in node.status(name))


def reload(node):
    with opened(node.path("topics/idle/0"), os.O_RDONLY) as fd:
        node.reload()
        assert_eq(b"0\n", os.read(fd, 2), "a file stays open through the upgrade")


def wire_versions():
    return {read_metrics(node.mnt)[0]["topicfs_wire_version"] for node in cluster}


def coordinator_cnt():
    return len({part["leader"] for part in cluster[1].status("__consumer_offsets")})


os.environ["LOAD_PACED"] = "1"
# The released gateway fetches committed offsets one at a time, and heartbeats wait behind them.
os.environ["LOAD_SESSION_MS"] = "45000"
cluster = Cluster()
mount = Mount("client", [node.port for node in cluster])
addresses = {node: f"127.0.0.1:{port}" for node, port in zip(cluster, free_ports(3))}
gateways = {}
# The old gateway splits the last batch into several appends.
idle_batches = [numbered(0, 2), batch_of([b"x" * 100000] * 30, 7, 0, 2, compression=1)]
for each in (*cluster, mount):
    each.install(OLD)
with cluster, mount, contextlib.ExitStack() as stack:
    stack.callback(lambda: [gateway.kill() for gateway in gateways.values()])
    for each in cluster:
        start_gateway(each, OLD)
    os.mkdir(cluster[1].path("topics/idle"))
    assert_eq([(0, 0), (0, 2)], gateways[cluster[1]].produce(b"idle", *idle_batches))
    for number in range(64):
        os.mkdir(cluster[1].path(f"groups/idle{number}"))
        cluster[1].append(f"groups/idle{number}/commit", b"idle 0 %d\n" % (number % 32))
    load = stack.enter_context(Load(addresses.values(), [n.mnt for n in (*cluster, mount)]))
    settle()
    upgrades = (Node.restart, lambda node: node.restart(kills=True), reload)
    for each, upgrade in zip(cluster, upgrades):
        assert_eq(2, max(wire_versions()))
        each.install(TOPICFS)
        # As upgrade.md requires, because the released gateway ignores a fetch's leader epoch.
        with load.consumers_stopped():
            # It also reports a commit that its broker's restart interrupts as aborted.
            with load.unreliable_aborts():
                upgrade(each)
            wait_until(have_leaders_returned, 60, "the preferred replicas lead again")
        each.assert_runs_installed()
        settle()
        # A released broker that is deposed during a write reports the offset of its own attempt.
        load.distrust_offsets(f"writer{each.number - 1}")
    assert_eq(1, len({part["replicas"] for part in cluster[1].status("__consumer_offsets")}),
              "an old client-only mount delays the switch")
    assert_errno("ENOTSUP", cluster[1].append, "cluster/control", b"spread\n")
    mount.install(TOPICFS)
    mount.restart()
    wait_until(lambda: min(wire_versions()) > 2, 30, "the new wire version is in use")
    wait_until(lambda: coordinator_cnt() == 3, 60, "every broker coordinates groups")
    settle()
    for number in range(64):
        assert_eq(number % 32, int(mount.read(f"groups/idle{number}/offsets/idle/0")))
    # A transaction cannot span old and new gateways.
    for each in cluster:
        gateways[each].kill()
        start_gateway(each, TOPICFS)
    load.add_consumer()
    settle()
    assert_eq([(0, 2), (0, 32), (OUT_OF_ORDER, -1)],
              [gateways[cluster[2]].produce(b"idle", batch)[0]
               for batch in (idle_batches[1], numbered(32), numbered(40))])
    load.finish()
    for each in (*cluster, mount):
        assert load.read_logs(each.mnt) == load.logs, f"mount {each.number} shows other records"
for each in cluster:
    run(TOPICFS, "verify", each.data, cwd=CASE_DIR, limit_s=120)
