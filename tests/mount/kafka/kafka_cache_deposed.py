#!/usr/bin/env python3
# flags: slow waits timeout=90
# A leader caches a compressed batch that no follower receives. After a failover, other records have
# its offsets, and the former leader must serve those.
from openmetrics import read_metrics
from three import *
from clients import *
from kafka_wire import Connection, fetch_body, fetched, produce_body


def send_and_wait(records, bytes_in):
    """Sends a batch without waiting for its acknowledgement."""
    via.send(0, 3, produce_body(b"t", records))
    wait_until(lambda: read_metrics(leader.mnt)[0]['topicfs_topic_in_bytes_total{topic="t"}']
               >= bytes_in, 10, "the leader has appended the batch")


with Cluster("--set", "broker.session.timeout.ms=2000",
             "--set", "compression.type=uncompressed") as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    leader = cluster[int(cluster[1].status("t")[0]["leader"])]
    followers = [node for node in cluster if node is not leader]
    with Kafka(mount=leader.mnt) as kafka:
        via, pids = Connection(kafka.port), {node: node.pid for node in cluster}
        try:
            for node in followers:
                os.kill(pids[node], signal.SIGSTOP)
            # The first batch is the response to the fetches that the followers have in flight.
            send_and_wait(batch_of([b"first"]), 5)
            send_and_wait(batch_of([b"x" * 1000] * 9, compression=1), 9005)
            os.kill(pids[leader], signal.SIGSTOP)
            for node in followers:
                os.kill(pids[node], signal.SIGCONT)
            wait_until(lambda: followers[0].status("t")[0]["leader"] not in
                       ("0", str(leader.number)), 30, "another broker leads")
            followers[0].append("topics/t/0", b"other\n" * 20)
        finally:
            for pid in pids.values():
                os.kill(pid, signal.SIGCONT)
        cluster.wait_in_sync("t")
        records = fetched(Connection(kafka.port).ask(1, 4, fetch_body(b"t", 1)))
        assert_eq(leader.read("topics/t/0").split()[1:10],
                  [r.value for batch in records for r in batch][:9])
