#!/usr/bin/env python3
# flags: timeout=120
# Release 0.2.0 has stored batches that some clients cannot decompress. No replica or client-only
# mount serves those bytes. Other batches are still served as they were sent.
from clients import Kafka
from kafka_wire import Connection, fetch_body, fetched
from lib import faults, releases
from t import assert_eq
from three import Mount, Node
from twins import consumed, on_disk

BAD = [data for _, data, _ in faults.SENT[1::2]]


def check(node: Node) -> None:
    with Kafka(mount=node.mnt) as gateway:
        via = Connection(gateway.port)
        assert [value for *_, value in faults.SENT] == [r[3] for r in consumed(via, "kept", 0)]
        for offset in range(len(faults.SENT)):
            for version in 4, 10:
                response = via.ask(1, version, fetch_body(b"kept", offset, version))
                assert fetched(response, version)
                assert_eq([], [i for i, data in enumerate(BAD) if data in response])
            assert offset % 2 or faults.USUAL[1] in response


releases.isolate()
releases.unpack("fc7f0ee8_faults", "framings")
cluster = faults.brokers()
assert all(data in on_disk(node.data, "kept") for node in cluster for data in BAD)
with cluster, Mount("client", [node.port for node in cluster]) as client:
    cluster.wait_in_sync("kept")
    for each in *cluster, client:
        check(each)
