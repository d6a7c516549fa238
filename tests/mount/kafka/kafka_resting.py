#!/usr/bin/env python3
# If all resting connections of a full gateway send a request at once, they get the free descriptors
# in turn, and none is closed.
import contextlib
import pathlib
import shlex
import signal

from clients import Kafka
from kafka_wire import Connection
from t import CASE_DIR, TOPICFS, Broker, assert_eq

METADATA = 3, 1, bytes(4)
limited = pathlib.Path(CASE_DIR, "limited")
limited.write_text(f'#!/bin/sh\nexec prlimit --nofile=528:528 {shlex.quote(TOPICFS)} "$@"\n')
limited.chmod(0o755)

with Broker(), Kafka(binary=str(limited)) as kafka:
    admitted = []
    with contextlib.suppress(AssertionError, ConnectionError):
        while len(admitted) < 528:
            c = Connection(kafka.port)
            response = c.ask(*METADATA)
            admitted.append(c)
    assert 264 < len(admitted) < 528, len(admitted)
    kafka.process.send_signal(signal.SIGSTOP)
    for c in admitted:
        c.send(*METADATA)
    kafka.process.send_signal(signal.SIGCONT)
    for c in admitted:
        assert_eq(response, c.receive())
