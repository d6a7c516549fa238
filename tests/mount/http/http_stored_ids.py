#!/usr/bin/env python3
# Clients may have stored event IDs in the format of release 0.4.0. Each kind resumes without
# missing or repeating a record, and leads to an ID with the topic's identity.
import json
import re

from t import Broker, append, assert_eq, make_topic
from web import Web

DATE = "2020-01-01T00:00:00Z"
# The first ID of each stream, by topic and query.
STORED = {
    ("kept", "from=latest"): "0;0:1,1:1",
    ("kept", "from=-1h"): "t1600000000000;",
    ("kept", "from=" + DATE): DATE + ";65535:7606286254027914822,65535:0",
    ("kept", "partition=1&from=latest"): "1:1",
    ("kept", "partition=1&from=" + DATE): "1:7606286254027914822,1:0",
    ("trimmed", "from=-1h"): "t1600000000000;65535:5381155704513479289,65535:0",
    ("trimmed", "from=" + DATE): DATE + ";65535:7143625546974559295,65535:0",
    ("trimmed", "from=earliest"): "earliest;65535:7924940406711190387,65535:0",
    ("trimmed", "partition=1&from=earliest"): "1:7998620384752874721,1:0",
    ("wide", "from=latest"): "t1600000000000;65535:6009463915338459973,65535:0",
}
# The IDs after the record at offset 1 of partition 1.
LATER = {
    ("trimmed", "from=earliest"): "earliest;1:4826668662256416658,1:2",
    ("wide", "from=latest"): "t1600000000000;1:6571761888535551662,1:2",
}
PARTITION_CNTS = {"kept": 2, "trimmed": 2, "wide": 257}


def check_resume(ids: dict[tuple[str, str], str], value: str) -> None:
    """Updates the IDs."""
    for (name, query), seen in ids.items():
        answer = web.get(f"topics/{name}/messages?{query}&to=latest", Accept="text/event-stream",
                         **{"Last-Event-ID": seen})
        body = answer.body.decode()
        assert_eq((200, [value]), (answer.status, re.findall(r'"value":"(\w+)"', body)), seen)
        assert "event: error" not in body, body
        ids[name, query] = re.findall(r"^id: (.+)", body, re.MULTILINE)[-1]
        assert re.match("[0-9a-f]{16}~", ids[name, query]), body


def publish(value: bytes) -> None:
    for name in PARTITION_CNTS:
        append(name + "/1", value + b"\n")


with Broker(), Web() as web:
    for topic_name, cnt in PARTITION_CNTS.items():
        make_topic(topic_name, cnt, "retention.ms=-1")
        append(topic_name + "/all.json", "".join(
            json.dumps({"partition": i, "value": "old", "timestamp": 1000}) + "\n"
            for i in range(cnt)).encode())
    append("../cluster/control", b"delete-records trimmed 0 1\ndelete-records trimmed 1 1\n")
    publish(b"first")
    check_resume(STORED, "first")
    publish(b"second")
    check_resume(STORED, "second")
    check_resume(LATER, "second")
