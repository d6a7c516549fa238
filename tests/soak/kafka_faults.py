#!/usr/bin/env python3
# flags: alone timeout=604800
# Kafka clients use three gateways while brokers, supervisors and gateways are killed and paused,
# and other processes keep every core busy. load.py has the clients and the checks.
# The coordinators are spread over the brokers after a third of the time. The topics are tiered,
# so a late consumer and the final checks read evicted records. The partitions of a compacted topic
# are moved between the brokers, and each of its keys must keep its latest value.
# Each partition gets plain and compressed batches, and compression.type keeps changing.
import collections
import errno
import time

from openmetrics import read_metrics
from three import *
from clients import *
from load import Load
from load_clients import PARTITIONS, TABLE
from twins import on_disk

STORE = CASE_DIR + "/store"
SETTINGS = ("--set", "replica.lag.time.max.ms=3000", "--set", f"remote.storage.url=file://{STORE}",
            "--set", "log.retention.check.interval.ms=500",
            "--set", "log.cleaner.backoff.ms=300",
            "--set", "remote.snapshot.interval.ms=1000",
            "--set", "remote.snapshot.retention.ms=2000")
TIERED = ("segment.bytes=65536\nlocal.retention.bytes=65536\nremote.storage.enable=true\n"
          "remote.upload.interval.ms=2000\n")


def start_gateway(node):
    gateways[node] = Kafka(mount=node.mnt, listen=addresses[node], direct=node.number != 1)


def paused(*pids):
    """Pauses the processes, sometimes for longer than a broker's session timeout."""
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        time.sleep(rnd.uniform(0.2, 6))
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def restart_later(node):
    time.sleep(rnd.uniform(0, 4))
    node.start()
    node.wait_ready()


def kill_broker(node):
    """Kills the broker process. Its supervisor starts a new one."""
    ready_cnt = node.said().count(": ready")
    os.kill(node.pid, signal.SIGKILL)
    wait_until(lambda: node.said().count(": ready") > ready_cnt, 120, "the next broker is ready")


def reload_broker(node):
    run(TOPICFS, "reload", node.mnt, cwd="/", limit_s=120)


def kill_supervisor(node):
    node.kill()
    restart_later(node)


def kill_machine(node):
    gateways[node].kill()
    kill_supervisor(node)
    start_gateway(node)


def kill_gateway(node):
    gateways[node].kill()
    time.sleep(rnd.uniform(0, 3))
    start_gateway(node)


def stop_broker(node):
    node.stop()
    restart_later(node)


def pause_broker(node):
    paused(node.pid)


def pause_machine(node):
    paused(node.process.pid, node.pid, gateways[node].process.pid)


def pause_gateway(node):
    paused(gateways[node].process.pid)


def try_reassign(node, line):
    """On a busy machine, a broker can lose its session without a fault. It is then no target."""
    try:
        node.append("cluster/control", line.encode())
    except OSError as e:
        reasons = [each for each in node.read("errors").decode().splitlines()
                   if "cluster/control" in each]
        if e.errno != errno.EINVAL or not re.search(r"broker \d is down", reasons[-1]):
            fail(f"{line!r}: {e}: {reasons[-1:]}")
        print(reasons[-1], flush=True)
        pause(0.5)
        return False
    return True


def move_table(node):
    """Moves one replica of each compacted partition. The next fault may come during the moves."""
    def is_settled():
        pause(0.1)
        return all(part["replicas"].count(",") == 1 for part in node.status(TABLE))

    wait_until(is_settled, 120, "the previous moves have finished")
    for part in node.status(TABLE):
        old = [int(number) for number in part["replicas"].split(",")]
        new = [rnd.choice(old), *(set(NODES) - set(old))]
        rnd.shuffle(new)
        line = f"reassign {TABLE} {part['partition']} {new[0]},{new[1]}\n"
        wait_until(lambda line=line: try_reassign(node, line), 120, "the target is up")


def set_compression(name, value):
    cluster[rnd.choice(NODES)].append(f"topics/{name}/config",
                                      f"compression.type={value}\n".encode())


def is_in_sync(line):
    replicas = r"\d,\d" if line.startswith(f"topic={TABLE} ") else r"\d,\d,\d"
    return re.search(f"replicas={replicas} isr={replicas} ", line)


def is_healthy():
    pause(0.1)
    return all(is_in_sync(line) for node in cluster
               for line in node.read("cluster/partitions").decode().splitlines())


def is_used(name):
    """The counter starts again with each broker process."""
    pause(0.1)
    return any(read_metrics(node.mnt)[0][f"topicfs_kafka_{name}_total"] for node in cluster)


def has_compacted():
    pause(0.1)
    return any(re.search(rf"{TABLE}-\d+: compacted", node.said()) for node in cluster)


def has_compressed(node):
    """Looks for the start of a zstd or LZ4 frame. A segment can be evicted at any time."""
    pause(0.1)
    with contextlib.suppress(FileNotFoundError):
        return re.search(rb"\x28\xb5\x2f\xfd|\x04\x22\x4d\x18", on_disk(node.data, "plain"))
    return False


def has_evicted(node):
    return not os.path.exists(f"{node.data}/plain-0/{0:020}.meta")


def cause_faults(seconds):
    faults = (kill_broker, kill_supervisor, kill_machine, kill_gateway, stop_broker, pause_broker,
              pause_machine, pause_gateway, reload_broker)
    counts = collections.Counter()
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for fault in [move_table] * rnd.randrange(2) + [rnd.choice(faults)]:
            node = cluster[rnd.choice(NODES)]
            with open(CASE_DIR + "/log.faults", "a", encoding="ascii") as f:
                print(time.strftime("%T", time.gmtime()), fault.__name__, node.number, file=f)
            fault(node)
            counts[fault.__name__] += 1
        # The next fault often comes while replicas catch up and clients retry.
        if rnd.randrange(3):
            wait_until(is_healthy, 120, "all replicas are in sync")
            set_compression(rnd.choice(list(PARTITIONS)),
                            rnd.choice(("producer", "producer", "lz4", "uncompressed")))
        if not rnd.randrange(4):
            load.wait_for_progress()
        time.sleep(rnd.uniform(0, 2))
    print(f"{counts.total()} faults: {dict(counts)}", flush=True)


seed = int(os.environ.get("TOPICFS_SEED") or random.randrange(1 << 30))
print("seed", seed, flush=True)
rnd = random.Random(seed)
allow_log("ERROR .*(killed|signal 9|SIGKILL)")
os.mkdir(STORE)
with contextlib.ExitStack() as stack:
    cluster = stack.enter_context(Cluster(*SETTINGS))
    addresses = {node: f"127.0.0.1:{port}" for node, port in zip(cluster, free_ports(3))}
    gateways = {}
    stack.callback(lambda: [gateway.kill() for gateway in gateways.values()])
    for each in cluster:
        start_gateway(each)
    load = stack.enter_context(Load(addresses.values(), [node.mnt for node in cluster], TIERED))
    for _ in os.sched_getaffinity(0):
        busy = stack.enter_context(subprocess.Popen([sys.executable, "-c", "while True: pass"]))
        stack.callback(busy.kill)
    load.add_table()
    load.wait_for_progress()
    wait_until(has_compacted, 120, "the table is compacted")
    wait_until(lambda: all(map(has_compressed, cluster)), 120,
               "every broker has compressed batches")
    move_table(cluster[1])
    cause_faults(20 * float(os.environ["TOPICFS_MINUTES"]))
    wait_until(is_healthy, 120, "all replicas are in sync")
    cluster[1].append("cluster/control", b"spread\n")
    cause_faults(40 * float(os.environ["TOPICFS_MINUTES"]))
    wait_until(is_healthy, 120, "all replicas are in sync")
    wait_until(lambda: len({part["leader"] for part in cluster[1].status("__consumer_offsets")})
               == 3, 120, "every broker is a coordinator")
    set_compression("plain", "uncompressed")
    for counter in ("direct_requests", "cached_bytes"):
        wait_until(lambda counter=counter: is_used(counter), 120, f"the load causes {counter}")
    wait_until(lambda: all(map(has_evicted, cluster)), 120, "every replica has evicted records")
    load.add_consumer()
    load.wait_for_progress()
    load.finish()
    for each in cluster:
        assert load.read_logs(each.mnt) == load.logs, f"mount {each.number} shows other records"
        print(f"mount {each.number}: {load.check_table(each.mnt)} keys have their latest values")
print(run(TOPICFS, "verify", f"file://{STORE}", cwd=CASE_DIR, limit_s=3600).decode())
