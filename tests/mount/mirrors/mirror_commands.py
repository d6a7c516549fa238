#!/usr/bin/env python3
# check and import-acls change nothing unless they are told to, and verify finds every difference.
from clients import batch_of
from kafka_wire import Connection
from sites import *

RULES = ["allow User:ann read topic t", "allow User:* write topic billing.*",
         "deny User:bob read group g"]


def assert_reported(*lines):
    report = link.read("report")
    for line in lines:
        assert line in report, f"{line}\n{report}"


def check_check():
    link.do("check")
    assert_reported("topic=t partitions=2 action=copy\n",
                    "topic=taken partitions=1 action=conflict",
                    "not copied: the setting min.insync.replicas=1 of topic t\n",
                    "group=g type=consumer\n", "the offsets of group g in topic other\n",
                    "problems: 1")
    assert not b.has("t") and not os.listdir(mirror.path("groups"))
    link.configure("topics=none")
    link.do("check")
    assert_reported("none matches `topics`", "problems: 1")
    link.configure("topics=t,tpyo", "groups=hidden")
    link.do("check")
    assert_reported("tpyo, which matches no visible topic", "any group, because", "problems: 2")
    link.configure("topics=t", "groups=.*")


def check_acls():
    def rules():
        return sorted(mirror.read("cluster/acls").decode().splitlines())
    link.do("import-acls apply")
    many = [f"allow User:u{i} read topic t" for i in range(1100)]
    source.append("cluster/acls", "\n".join((*RULES, *many, "")).encode())
    mirror.append("cluster/acls", RULES[0].encode() + b"\n")
    link.do("import-acls")
    assert_reported(*RULES, "new rules: 1102; existing rules: 1; skipped rules: 0")
    assert_eq(RULES[:1], rules())
    link.do("import-acls apply")
    assert_eq(sorted(RULES + many), rules())


def verify(*lines):
    link.verify()
    assert_reported(*lines)


def write(key, value, header, timestamp, cnt):
    records = [{"key": key}, {"value": value}, {"headers": {"h": header}}, {"timestamp": timestamp}]
    for record in records + [{}] * cnt:
        record = {"value": "", "timestamp": NOW} | record
        source.append("topics/t/1.json", json.dumps(record).encode() + b"\n")


def check_verify():
    source.append("topics/t/0", b"%s\n" % (b"x" * 999) * 1000)
    with contextlib.closing(Connection(a.ports[1])) as client:
        for _ in range(3):
            assert_eq(0, client.produce(b"t", batch_of([b"y" * 100] * 100, compression=1)))
    link.do("start")
    link.wait_copied(a, "t")
    verify("partitions: 2 of 2; records: 1300;", "differences: 0")
    source.append("cluster/control", b"delete-records t 0 1050\n")
    verify("records: 250;", "differences: 0")

    # The source is restored from a backup, and then gets other records at the same offsets.
    source.stop()
    shutil.copytree(source.data, CASE_DIR + "/backup")
    source.start()
    source.wait_ready()
    a.wait_gateways()
    write("a", "a", "a", NOW, 2)
    link.wait_ends("t", [1300, 6])
    link.do("pause")
    source.stop()
    source.wipe()
    os.rename(CASE_DIR + "/backup", source.data)
    source.start()
    source.wait_ready()
    a.wait_gateways()
    write("b", "b", "b", NOW + 1, 1)
    verify(*(f'topic=t partition=1 offset={i} difference="{how}"\n' for i, how in (
        (0, "key"), (1, "value"), (2, "headers"), (3, "timestamp"), (5, "the source ends here"))),
           "differences: 5")
    os.rmdir(source.path("topics/t"))
    verify("the source's topic is gone", "differences: 2")


NOW = int(time.time() * 1000)
with Site("a") as a, Site("b") as b:
    source, mirror = a.any, b.any
    a.create("t", 2, "min.insync.replicas=1")
    for site, name in (a, "other"), (a, "taken"), (b, "taken"):
        site.create(name)
    os.mkdir(source.path("groups/g"))
    source.append("groups/g/commit", b"t 0 0\nother 0 0\n")
    link = b.link(a, "topics=t,taken", "groups=.*", starts=False)
    check_check()
    check_acls()
    check_verify()
