#!/usr/bin/env python3
# To close the share session of a client that has left, the gateway reconnects to the broker. That
# client may have failed to log in again.
from clients import Kafka
from kafka_wire import Connection, pack
from quotas import *

prepare_users()
with Broker():
    set_quotas(f"user={ANNA} connections=5")
    with Kafka("--tokens", TOKENS) as kafka:
        idle = Connection(kafka.port, str(ANNA), str(ANNA))
        # A ShareFetch that opens a session without topics.
        idle.ask(78, 1, b"\0\2g\2m" + bytes(24) + pack("bbb", 1, 1, 0))
        run(TOPICFS, "reload", MNT)
        assert idle.log_in(str(ANNA), "wrong")
        idle.send(3, 1, bytes(4))
        assert_eq(b"", idle.responses.read())
        Connection(kafka.port, str(ANNA), str(ANNA)).ask(3, 1, bytes(4))
