#!/usr/bin/env python3
# A connection keeps at most 16,384 partitions open. Evicting one to open another must not close a
# partition that the same Fetch still uses.
import struct

from clients import Kafka
from kafka_wire import Connection
from t import *

OPEN_MAX = 16384


def fetch(connection, partitions):
    """Fetches offset 0 of these partitions of t. Returns the first one's error and records."""
    body = struct.pack(">iiiibih1si", -1, 0, 1, 1 << 20, 0, 1, 1, b"t", len(partitions))
    body += b"".join(struct.pack(">iqi", number, 0, 1 << 20) for number in partitions)
    response = connection.ask(1, 4, body)
    at = response.index(b"\0\1t") + 7
    _, error, _, _, _, size = struct.unpack_from(">ihqqii", response, at)
    return error, response[at + 30:at + 30 + size]


with Broker(), Kafka() as kafka:
    make_topic("t", 2)
    append("t/1", b"second partition\n")
    connection = Connection(kafka.port)
    fetch(connection, range(OPEN_MAX))
    # The slot after partition 0's is partition 1's.
    error, batches = fetch(connection, [1, 0, OPEN_MAX, OPEN_MAX + 1])
    assert_eq(0, error)
    assert b"second partition" in batches, batches
