#!/usr/bin/env python3
# flags: timeout=600 long=java-clients
# The expectations of kafka_group_requests hold for Apache Kafka.
import contextlib
import os

import apache
from kafka_group_checks import check_all
from kafka_group_client import GroupClient
from t import CASE_DIR, wait_until


def connect() -> GroupClient | None:
    with contextlib.suppress(ConnectionRefusedError):
        return GroupClient(int(address.rpartition(":")[2]))
    return None


process, address = apache.start(CASE_DIR + "/kafka", os.environ["SOURCE"] + "/build/kafka-java",
                                "-Xmx400m")
try:
    check_all(wait_until(connect, 120))
finally:
    process.kill()
    process.wait()
