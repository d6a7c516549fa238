#!/usr/bin/env python3
# flags: follower remote thin
# A write without a newline fails if no further bytes can make its line valid. Every start of a
# valid line is held.
from pieces import *

BAD = {
    "topics/t/config": ["retention.m=-1", "retension", "retention.ms=1x", "acks=al ", "sync=yes",
                        "num.partitions=99999999999", "schema=a/b", "acks=1\rbad=", "=", "acks 1",
                        "num.partitions=0", "min.insync.replicas=0"],
    "groups/g/config": ["comit=manual", "commit=manuel"],
    "schemas/s/config": ["compatibility=ful1", "mod="],
    "links/l/config": ["bootstrap.server=a:1", "topic.retention.m=1", "byte.rate=x"],
    "links/l/control": ["promot all", "start now"],
    "topics/t/redrive": ["strat", "start x"],
    "cluster/control": ["craete t", "create u retention.m=1", "create a/b", "logins privat ",
                        "set log.retention.m=1", "set log.sync=no", "drain x", "flush now",
                        "create u replication.factor=0"],
    "cluster/acls": ["deny User:bob raed topic t", "dney", "deny bob", "deny User:bob read topc",
                     "deny User:bob read topic a,b", "deny User:bob write group g",
                     "remove deny User:bob read topic t u"],
    "cluster/quotas": ["user=bob producer_rate=1", "user=bob connections=x"],
    "cluster/users": ["bob pasword=secret", "bob uid=x"],
    "groups/g/commit": ["t x", "t 0 x "],
    "groups/g/ack": ["acept t ", "accept t x"],
    "groups/g/join": ["topcs=", "topics=t membr"],
    "transactions/x/control": ["begin timeout=", "comit "],
}
GOOD = {
    "topics/t/config": ["\ufeff retention.ms = 1h30.5m\r", "segment.bytes=1.5MiB", "sync=TRUE",
                        "max.message.bytes=900kB", "cleanup.policy=delete,compact", "# a = é",
                        "min.cleanable.dirty.ratio=.5", "hot.keys=a,é", "retention.bytes=-1",
                        "leader.replication.throttled.replicas=5:7,8:9", "segment.bytes=0.5GiB",
                        "segment.ms=0.5d", "follower.replication.throttled.replicas=0:1"],
    "groups/g/config": ["session.timeout.ms=2000000m" + "s", "dlq=__consumer_offsets2"],
    "schemas/s/config": ["compatibility=full_transitive"],
    "links/l/config": ["bootstrap.servers=[::1]:1", "topic.retention.ms=1d", "topics=(a|b)"],
    "cluster/control": ["\ufeffcreate ..u retention.ms=1d  num.partitions=2\r", "logins open",
                        "set log.retention.ms=8d", "delete-records t 0 latest"],
    "cluster/acls": ["DENY NotGroup:27 Write,Describe_Configs,describe Topic a.b*",
                     "deny User:7 cluster-action,alter cluster kafka-cluster",
                     "allow User:* read TransactionalId x", "allow Group:5 read group é\\ \\,",
                     "remove allow Group:5 read group é\\ \\,"],
    "cluster/quotas": ["consumer_byte_rate=9000000 client-id=c\\ d user=<default>",
                       "user=7 connections=90 partitions=90 transaction_bytes=9 groups=9 "
                       "subjects=9 schema_bytes=9", "remove groups user=7"],
    "cluster/users": ['7up gid=7 uid=auto groups=2,3 password="a \\"b" token.ci=' + "t" * 16,
                      "7up credentials=scram-sha-512,token.ci", "remove 7up token.ci"],
}

with Broker():
    make_topic("t")
    for directory in "groups/g", "schemas/s", "links/l", "transactions/x":
        os.mkdir(f"{MNT}/{directory}")
    for name, lines in BAD.items():
        flags = os.O_RDWR if name.endswith(("join", "x/control")) else os.O_WRONLY | os.O_APPEND
        for line in lines:
            with opened(f"{MNT}/{name}", flags | os.O_CREAT) as fd:
                assert_errno("EINVAL", os.write, fd, line.encode())
    assert_errors_line('topics/t/config: unknown setting "retention.m"')
    assert_errors_line('cluster/acls: unknown operation "raed"')
    assert not errors_lines("secret")
    with opened(topic("t/config"), os.O_WRONLY) as fd:
        send(fd, "retention|.m")
        assert_errno("EINVAL", send, fd, "=1")
    for name, lines in GOOD.items():
        with opened(f"{MNT}/{name}", os.O_WRONLY | os.O_APPEND | os.O_CREAT) as fd:
            for byte in "\n".join([*lines, ""]).encode():
                os.write(fd, bytes([byte]))
    assert_eq("5430000", setting(topic("t/config")))
