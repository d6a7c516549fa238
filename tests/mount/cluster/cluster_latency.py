#!/usr/bin/env python3
# flags: slow timeout=120
"""In a cluster, the latency metrics count the requests of the mount, Kafka and HTTP, on a leader
and on a follower. `top` shows the traffic and the latency of a topic that another broker leads."""
from clients import Kafka
from kafka_wire import Connection, batch, fetch_body, fetched, settled
from openmetrics import read_metrics
from three import *
from web import Web

PUBLISH, FETCH = "topicfs_publish_seconds_count", "topicfs_fetch_seconds_count"
FSYNC = "topicfs_fsync_seconds_count"


def stage(name):
    return f'topicfs_publish_stage_seconds_count{{stage="{name}"}}'


def totals(nodes, names):
    samples = [item for node in nodes for item in read_metrics(node.mnt)[0].items()]
    return {name: sum(v for k, v in samples if k.startswith(name)) for name in names}


@contextlib.contextmanager
def rising(nodes, *names):
    before = totals(nodes, names)
    yield
    after = totals(nodes, names)
    assert_eq([], [name for name in names if after[name] <= before[name]], "unchanged metrics")


def check_interfaces(node):
    with rising([node], PUBLISH, stage("queue"), stage("replication")):
        node.append("topics/t/0", b"line\n")
    with rising([node], FETCH):
        assert node.read("topics/t/0")
    with Kafka(mount=node.mnt) as kafka, contextlib.closing(Connection(kafka.port)) as via:
        with rising([node], PUBLISH, FSYNC, stage("queue"), stage("replication")):
            assert_eq(0, settled(lambda: via.produce(b"t", batch([b"record"]))))
        with rising([node], FETCH):
            wait_until(lambda: fetched(via.ask(1, 4, fetch_body(b"t", 0))))
    with Web(mount=node.mnt) as web:
        with rising([node], PUBLISH):
            assert_eq(201, web.post("topics/t/messages", {"value": "posted"}).status)
        with rising([node], FETCH):
            assert web.get("topics/t/messages?partition=0&offset=0").json["messages"]


def top_shows_traffic(node):
    """Appends for as long as `top` runs."""
    with subprocess.Popen([TOPICFS, "top", "--count", "1", node.mnt], stdout=subprocess.PIPE,
                          text=True) as top:
        wait_until(lambda: leader.append("topics/t/0", b"line\n" * 100) or top.poll() is not None,
                   60, "top exits")
        shown = top.stdout.read()
    return all(re.search(line, shown, re.M) for line in (
        r"^t +1 +[1-9]\S* +[1-9]", r"^publish p99 [\d.]+ms", r"^t/0 +[1-9]"))


with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    leader = cluster[int(cluster[1].status("t")[0]["leader"])]
    follower = cluster[leader.number % 3 + 1]
    # This setting makes every write wait for the leader's own sync.
    leader.append("topics/t/config", b"flush.messages=1\n")
    cluster.converge()
    with rising(cluster, stage("sync"), "topicfs_append_seconds_count",
                "topicfs_disk_sync_seconds_count", "topicfs_follower_acknowledgments_total",
                "topicfs_follower_delay_seconds_total"):
        check_interfaces(leader)
        check_interfaces(follower)
    wait_until(lambda: top_shows_traffic(follower), 60, "top shows the leader's traffic")
