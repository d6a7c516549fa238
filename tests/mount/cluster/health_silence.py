#!/usr/bin/env python3
# flags: slow waits timeout=180
"""An hour's worth of ordinary use leaves `health` empty on every mount: idle consumers, cron jobs,
and a rolling restart of the brokers and their gateways.

The thresholds of groups are multiples of max.poll.interval.ms, and an hour has twelve of its
default. The test shortens that interval. Its clients are never late, however slow the machine is:
a cron job runs with the default, and the other consumers have nothing to do."""
from clients import Kafka
from health import await_clear, problems
from three import *

# isort: split
import confluent_kafka

INTERVAL_S = 1
SHORT = b"max.poll.interval.ms=%d\n" % (INTERVAL_S * 1000)
CRON_JOBS = "report", "mailer"
PROTOCOLS = "classic", "consumer"


def complete_report(node):
    """Waits for a read to which all brokers respond in time, because only their responses tell a
    client-only mount or a new process that a restart is planned."""
    found = []

    def is_complete():
        found[:] = problems(node.mnt)
        return not any("did not respond in time" in p.text for p in found)
    wait_until(is_complete, 30, "all brokers respond")
    return found


def assert_silent(*, without=None):
    """The machine that runs the test may have a full disk."""
    for consumer in consumers:
        message = consumer.poll(0)
        assert not message or message.error()
    for node in *cluster, client:
        if node is not without:
            assert_eq([], [p[1:] for p in complete_report(node) if p.name != "disk-used"],
                      node.mnt[-4:])


def let_pass(intervals):
    end = time.monotonic() + intervals * INTERVAL_S
    while time.monotonic() < end:
        client.append("topics/orders/0", b"order\n")
        assert_silent()
        pause(0.2)


def run_cron_job(name):
    client.append(f"groups/{name}/config", b"max.poll.interval.ms=\n")
    client.read(f"groups/{name}/topics/orders@until=end")
    wait_until(lambda: not json.loads(client.read(f"groups/{name}/state"))["members"], 30)
    client.append(f"groups/{name}/config", SHORT)


def restart(node):
    run(TOPICFS, "prepare-stop", node.data, cwd="/", limit_s=60)
    gateways[node].stop()
    node.stop()
    assert_silent(without=node)
    node.start()
    wait_until(lambda: assert_silent(without=node) or node.is_ready(), 60)
    # A broker is ready once it reaches a majority, so it may still be connecting to the third one.
    await_clear("broker-unchecked", mount=node.mnt)
    gateways[node] = Kafka(mount=node.mnt)
    assert_silent()
    for name in "orders", "quiet", "__consumer_offsets":
        cluster.wait_in_sync(name)


def start_idle_consumer(protocol):
    consumer = confluent_kafka.Consumer({
        "bootstrap.servers": ",".join(g.address for g in gateways.values()), "log_level": 0,
        "group.id": protocol, "group.protocol": protocol})
    consumer.subscribe(["quiet"])
    wait_until(lambda: consumer.poll(0.1) or consumer.assignment(), 60)
    return consumer


with (Cluster("--set", "group.initial.rebalance.delay.ms=0",
              "--set", "broker.session.timeout.ms=20000") as cluster,
      Mount("c", [node.port for node in cluster]) as client, contextlib.ExitStack() as stack):
    gateways = {node: Kafka(mount=node.mnt) for node in cluster}
    stack.callback(lambda: [gateway.stop() for gateway in gateways.values()])
    for name in "orders", "quiet":
        os.mkdir(client.path("topics/" + name))
        client.append(f"topics/{name}/0", b"old\n" * 10)
    for name in *CRON_JOBS, *PROTOCOLS, "tail":
        client.make_group(name)
        client.append(f"groups/{name}/config", SHORT)
    client.append("groups/mailer/config", b"mode=queue\n")
    client.append("groups/tail/seek", b"quiet latest\n")
    cluster.converge("orders", "quiet")
    tail = stack.enter_context(subprocess.Popen(["cat", client.path("groups/tail/topics/quiet")]))
    stack.callback(tail.kill)
    consumers = [stack.enter_context(contextlib.closing(start_idle_consumer(protocol)))
                 for protocol in PROTOCOLS]

    for quarter in *cluster, None:
        for name in CRON_JOBS:
            run_cron_job(name)
        let_pass(3)
        if quarter:
            restart(quarter)
    assert tail.poll() is None
