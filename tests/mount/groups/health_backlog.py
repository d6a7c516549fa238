#!/usr/bin/env python3
# flags: slow waits timeout=120
"""`health` reports groups and queues that have lost their consumers or their records, or that
produce dead letters. It names no topic that the reader may not describe."""
from concurrent.futures import ThreadPoolExecutor

from health import await_clear, await_problem, matching, problems
from queues import *
from quotas import as_user

INTERVAL = "max.poll.interval.ms=300"


def drain(name):
    run("cat", group(f"{name}/topics/{name}@until=end"))


def start(name, *topic_settings, mode="group", settings=(INTERVAL,)):
    """Creates a topic, and a group of the same name that has processed its first record."""
    make_topic(name, 1, *topic_settings)
    make_group(name, "mode=" + mode)
    append(name + "/0", b"first\n")
    drain(name)
    state(name)
    put(name + "/config", "".join(line + "\n" for line in settings))


def run_service(name, mode):
    """Kills a consumer that has waited for records. Reading `state` takes a sample."""
    make_topic(name)
    make_group(name, INTERVAL, "mode=" + mode)
    append(name + "/0", b"first\n")
    with subprocess.Popen(["cat", group(f"{name}/topics/{name}")]) as consumer:
        wait_until(lambda: f"{name} 0 1 1 0 " in " ".join(get(name + "/lag").split()), 30)
        state(name)
        joined = time.monotonic()
        wait_until(lambda: time.monotonic() > joined + 0.4 and state(name))
        consumer.kill()
    wait_until(lambda: not state(name)["members"])
    append(name + "/0", b"waits\n")


def dead_consumer():
    run_service("service", "group")
    await_problem("group-no-members", "groups/service", "1 record waits")
    drain("service")
    await_clear("group-no-members", "groups/service")


def dead_worker():
    run_service("jobs", "queue")
    await_problem("queue-no-workers", "groups/jobs", "1 job waits")
    put("jobs/config", "health.idle.ms=-1\n")
    await_clear("queue-no-workers", "groups/jobs")


def old_records():
    start("old", "retention.ms=10h")
    append("old/0.json", b'{"value":"x","timestamp":%d}\n' % ((time.time() - 9 * 3600) * 1000))
    await_problem("group-near-retention", "groups/old", "topics/old/0 .* 90% of retention.ms")
    drain("old")
    await_clear("group-near-retention", "groups/old")


def lost_records():
    start("full", "retention.bytes=100000")
    append("full/0", (b"x" * 999 + b"\n") * 90)
    await_problem("group-near-retention", "groups/full", r"\d% of retention.bytes")
    append("../cluster/control", b"delete-records full 0 4\n")
    await_problem("group-lost-records", "groups/full", "^3 records of topics/full ")


def dead_letters():
    start("bad", mode="queue", settings=())
    append("bad/0", b"x\n" * 10)
    for _ in range(10):
        assert "problems" not in state("bad")
        ack("bad", "reject", json.loads(get("bad/topics/bad@take=1")))
    await_problem("dead-letter-surge", "groups/bad", "^10 records")
    put("bad/config", INTERVAL + "\n")
    await_clear("dead-letter-surge")


def hidden_topic():
    os.chmod(group("full"), 0o755)
    os.chmod(topic("full"), 0o755)
    assert "topics/full" in as_user(3000, matching, "group-lost-records")[0].text
    os.chmod(topic("full"), 0o700)
    wait_until(lambda: "topics/full" not in str(as_user(3000, problems)))
    assert as_user(3000, matching, "group-lost-records", "groups/full")


with Broker() as broker:
    with ThreadPoolExecutor(5) as pool:
        list(pool.map(lambda check: check(),
                      (dead_consumer, dead_worker, old_records, lost_records, dead_letters)))
    if os.getuid() == 0:
        hidden_topic()

    # A new coordinator finds both problems without having seen a consumer.
    put("jobs/config", "health.idle.ms=100\n")
    broker.restart()
    await_problem("queue-no-workers", "groups/jobs")
    await_problem("group-lost-records", "groups/full", "^3 records")
    put("full/seek", "full latest\n")
    await_clear("group-lost-records")
