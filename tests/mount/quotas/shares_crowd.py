#!/usr/bin/env python3
# flags: waits
# A crowded Kafka gateway needs one descriptor for a connection that only looks up metadata. It
# still keeps a reserve for other users, and the quota of connections still counts such connections.
import resource

from clients import Kafka
from kafka_wire import Connection, batch
from quotas import *

LIMIT = 512
DESCRIPTORS = LIMIT - 128
# Two descriptors for each of their three connections would allow only 64.
PRODUCERS = 76


def connect(stack, kafka, uid=None):
    login = [str(uid)] * 2 if uid else []
    return stack.enter_context(contextlib.closing(Connection(kafka.port, *login)))


def look_up(connection):
    """Returns whether the gateway responds to a Metadata request."""
    with contextlib.suppress(ConnectionError):
        connection.send(3, 1, bytes(4))
        if connection.responses.peek(1):
            return bool(connection.receive())
    return False


def fill(stack, kafka, uid=None):
    """Connects until the gateway rejects a connection, and returns the others."""
    served = []
    while look_up(connection := connect(stack, kafka, uid)):
        served.append(connection)
        assert len(served) <= DESCRIPTORS
    return served


def check_producers():
    """franz-go has separate connections for its seed broker, for its ID and for Produce."""
    with Kafka() as kafka, contextlib.ExitStack() as stack:
        clients = []
        for _ in range(PRODUCERS):
            seed, general, data = (connect(stack, kafka) for _ in range(3))
            assert look_up(seed)
            general.new_producer_id()
            assert_eq(0, data.produce(b"t", batch([b"first"])))
            clients.append((seed, data))
        fill(stack, kafka)
        for seed, data in clients:
            assert look_up(seed)
            assert_eq(0, data.produce(b"t", batch([b"second"])))
    assert_eq(2 * PRODUCERS, len(read("t/0").split()))


def check_reserve():
    with Kafka("--tokens", TOKENS) as kafka, contextlib.ExitStack() as stack:
        bob = fill(stack, kafka, BOB)
        assert len(bob) > DESCRIPTORS // 2
        # After any other request, a connection keeps both descriptors.
        for connection in bob:
            with contextlib.suppress(ConnectionError):
                connection.send(16, 0, b"")
        # The others wait for a descriptor, until the gateway closes them.
        for connection in bob:
            with contextlib.suppress(ConnectionError):
                connection.responses.peek(1)
        assert all(look_up(connect(stack, kafka, ANNA)) for _ in range(3))


def check_quota():
    set_quotas(f"user={ANNA} connections=3")
    with Kafka("--tokens", TOKENS) as kafka, contextlib.ExitStack() as stack:
        assert all(look_up(connect(stack, kafka, BOB)) for _ in range(DESCRIPTORS // 4))
        assert_eq(3, len(fill(stack, kafka, ANNA)))


prepare_users()
with Broker():
    make_topic("t")
    # The gateways inherit the limit.
    resource.setrlimit(resource.RLIMIT_NOFILE, (LIMIT, LIMIT))
    check_producers()
    check_reserve()
    check_quota()
