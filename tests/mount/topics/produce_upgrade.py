#!/usr/bin/env python3
# Incomplete lines survive a reload from release 0.4.0, except for a conditional record, whose rest
# must not be stored alone. The HTTP gateway of that release continues after a rejected record, and
# learns the result of its commands.
from pieces import send, setting
from t import *
from three import Cluster, release
from web import Web

OLD = release("47e0a9ce")

cluster = Cluster()
node = cluster[1]
node.install(OLD)
with cluster, Web(mount=node.mnt, binary=OLD) as web:
    for command in b"create t max.message.bytes=100\n", b"create c\n":
        node.append("cluster/control", command)
    wait_until(lambda: os.path.exists(node.path("topics/c")))
    with (opened(node.path("topics/t/0"), os.O_WRONLY | os.O_APPEND) as records_fd,
          opened(node.path("topics/t/config"), os.O_WRONLY) as config,
          opened(node.path("topics/c/0@0"), os.O_WRONLY | os.O_APPEND) as conditional):
        for fd, start in (records_fd, "paid 123"), (config, "retention.ms="), (conditional, "ha"):
            send(fd, start)
        node.install(TOPICFS)
        node.reload()
        send(records_fd, "456\n")
        send(config, "70000|0\n")
        assert_errno("ECONNABORTED", send, conditional, "lf\n")
    assert_eq(b"", node.read("topics/c/0"))
    assert_eq("700000", setting(node.path("topics/t/config")))
    for value, status in ("x" * 200, 413), ("next", 201):
        assert_eq(status, web.post("topics/t/messages", {"value": value}).status)
    assert_eq(b"paid 123456\nnext\n", node.read("topics/t/0"))
    assert_eq(201, web.post("topics", {"name": "n", "config": {"retention.ms": -1}}).status)
    assert_eq(400, web.ask("PATCH", "topics/n", {"config": {"retention.m": 1}}).status)
    # The gateway writes this command without a newline, and close() cannot always report an error.
    with opened(node.path("cluster/control"), os.O_WRONLY) as fd:
        assert_errno("ENOENT", send, fd, "reassign missing 0 1,2")
    answer = web.post("topics/missing/reassignments", {"partition": 0, "replicas": [1]})
    assert answer.status == 404 and "missing" in answer.json["detail"], answer
