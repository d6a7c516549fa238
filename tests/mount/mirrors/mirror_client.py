#!/usr/bin/env python3
# topicfs-mirror reads records, topics, offsets and groups from a topicfs gateway, with TLS and each
# kind of login. A wrong setting gives one line that names it.
import socket

from clients import Kafka
from logins import make_certificates, write_users
from mirror_process import *
from t import *


def check_copy(kafka):
    make_topic("t", 2, "retention.ms=123456789")
    lines = [b"line %d" % i for i in range(3000)]
    append("t/0", b"\n".join(lines) + b"\n")
    kafka.kcat("-P", "-t", "t", "-p", "1", "-z", "zstd", "-H", "h=v", stdin=b"\n".join(lines))
    make_group("g")
    put("g/commit", "t 0 7\n")
    with Client(kafka.address) as client:
        found = next(row for row in client.query(TOPICS) if row.name == b"t")
        assert_eq(2, found.partition)
        slots = [client.pull(b"t", i, topic_id=found.id, slot=i) for i in (0, 1)]
        slots.append(client.pull(b"t", 1, offset=5, slot=2))
        for slot in slots:
            client.wait_copied(slot, 3000)
        assert_eq([lines, lines, lines[5:]], [[r[3] for r in slot.records()] for slot in slots])
        assert COMPRESSED in {m.type for m in slots[1].messages}
        assert_eq([("h", b"v")], slots[1].records()[0][4])
        append("t/0", b"more\n")
        client.wait_copied(slots[0], 3001)

        assert Row(b"t", b"retention.ms", b"123456789", num=(1, 0, 0, 0)) in client.query(
            SETTINGS, Row(b"t"))
        make_topic("idx", 1, "key.index=true")
        assert Row(b"idx", b"retention.ms", b"-1") in client.query(SETTINGS, Row(b"idx"))
        rows = client.query(OFFSETS, Row(b"t", num=(-1,)), Row(b"t", num=(-2,)),
                            Row(b"t", num=(-1,)), Row(b"none", num=(-1,)),
                            Row(b"t", id=b"x" * 16, num=(-1,)))
        assert_eq([3001, 0, 3001, 3, 100], [row.error or row.num[0] for row in rows])
        assert b"g" in [row.key for row in client.query(GROUPS)]
        assert_eq([Row(b"t", b"g", num=(7, 0, 0, 0))], client.query(COMMITS, Row(key=b"g")))
        assert_eq([], client.query(ACLS))
        assert_eq([], client.query(OFFSETS))

        for epoch in -1, slots[0].epoch:
            past = client.pull(b"t", offset=4000, epoch=epoch, slot=3)
            assert_eq(3001, client.wait_state(past, DIVERGED).end)
        client.wait_state(client.pull(b"none", slot=3), DELETED)
        assert not os.path.exists(topic("none"))
        os.rmdir(topic("t"))
        client.wait_state(slots[0], DELETED)
        make_topic("t")
        client.wait_state(slots[0], RECREATED)
    assert_refused(kafka.address, "but the link's source is other", cluster="other")
    assert_refused(kafka.address, "security.protocol", "security.protocol=SSL")


def write(name, data):
    with open(f"{CASE_DIR}/{name}", "wb") as f:
        f.write(data)
    return f"{CASE_DIR}/{name}"


def check_logins(kafka):
    trust = ("security.protocol=SASL_SSL", f"ssl.ca.location={CASE_DIR}/tls/ca.pem")
    password = write("password", b"\xef\xbb\xbfopen sesame 123\r\n")
    login = (*trust, "sasl.username=ann", f"sasl.password.file={password}")
    for mechanism in "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512":
        with Client(kafka.address, *login, f"sasl.mechanism={mechanism}") as client:
            client.query(TOPICS)
    with Client(f"localhost:{kafka.port}", *trust, "security.protocol=SSL",
                f"ssl.certificate.location={CASE_DIR}/clients/ann.pem",
                f"ssl.key.location={CASE_DIR}/clients/ann.key") as client:
        client.query(TOPICS)
    assert_refused(kafka.address, "security.protocol")
    assert_refused(kafka.address, "security.protocol", *trust, "security.protocol=SSL")
    assert_refused(kafka.address, "ssl.ca.location", *login,
                   f"ssl.ca.location={CASE_DIR}/clients/ca.pem")
    assert_refused(kafka.address, "sasl.mechanism", *trust, "sasl.mechanism=OAUTHBEARER",
                   f"sasl.oauthbearer.token.file={password}")
    assert_refused(kafka.address, "No such file or directory); check sasl.password.file", *login,
                   f"sasl.password.file={CASE_DIR}/none")
    write("password", b"hunter2hunter2\n")
    with Client(kafka.address, *login, "sasl.mechanism=SCRAM-SHA-512") as client:
        client.wait(lambda: "sasl.password.file" in (client.pulse or ""), "the login fails")
        assert "hunter2" not in client.pulse
        write("password", b"open sesame 123")
        client.wait(lambda: client.pulse == "", "the new password is used")


with Broker():
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        assert_refused(f"127.0.0.1:{unused.getsockname()[1]}", "refused); check bootstrap.servers")
    with Kafka() as gateway:
        check_copy(gateway)
    write_users("ann password=\"open sesame 123\"")
    with Kafka("--users", *make_certificates("ann")) as gateway:
        check_logins(gateway)
