#!/usr/bin/env python3
# Under a quota of connections, the gateway reconnects to the broker for an idle client. That client
# may have failed to log in again.
from clients import Kafka
from kafka_wire import Connection, pack
from quotas import *

prepare_users()
with Broker():
    set_quotas(f"user={ANNA} connections=5")
    with Kafka("--tokens", TOKENS) as kafka:
        idle = Connection(kafka.port, str(ANNA), str(ANNA))
        idle.ask(79, 1, pack("bbbibb", 0, 1, 1, 1, 1, 0))  # The gateway serves ShareAcknowledge.
        assert idle.log_in(str(ANNA), "wrong")
        run(TOPICFS, "reload", MNT)
        assert_eq(b"", idle.responses.read())
        Connection(kafka.port, str(ANNA), str(ANNA)).ask(3, 1, bytes(4))
