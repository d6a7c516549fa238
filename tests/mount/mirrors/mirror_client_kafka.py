#!/usr/bin/env python3
# flags: timeout=400 long=java-tools
# topicfs-mirror gets from Apache Kafka what a read_committed consumer gets: with aborted
# transactions, compaction, LogAppendTime and every codec, over TLS and with a SCRAM session that
# expires.
import base64

from three import *
from clients import Kafka  # noqa: F401 (it makes the Kafka clients importable)

import apache
import confluent_kafka
from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from mirror_process import *

JARS = os.environ["SOURCE"] + "/build/kafka-java"
SECURE, = free_ports(1)
run(TOPICFS, "cert", "tls", "kafka@localhost", cwd=CASE_DIR)
run("openssl pkcs8 -topk8 -nocrypt -in tls/kafka.key | cat - tls/kafka.pem >store.pem",
    cwd=CASE_DIR)
with open(CASE_DIR + "/password", "w", encoding="utf-8") as f:
    f.write("secret\n")
with open(CASE_DIR + "/token", "wb") as f:
    claims = json.dumps({"sub": "ann", "exp": int(time.time()) + 3600}).encode()
    f.write(b"".join(base64.urlsafe_b64encode(p).rstrip(b"=") + b"."
                     for p in (b'{"alg":"none"}', claims)))
MODULE = ("listener.name.sasl_ssl.{}.sasl.jaas.config=org.apache.kafka.common.security.{}"
          "LoginModule required {};\n")
SETTINGS_TEXT = apache.AUTHORIZER + f"""listeners=PLAINTEXT://127.0.0.1:{{port}},\
CONTROLLER://127.0.0.1:{{controller}},SASL_SSL://127.0.0.1:{SECURE}
advertised.listeners=PLAINTEXT://127.0.0.1:{{port}},SASL_SSL://localhost:{SECURE}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL
ssl.keystore.type=PEM
ssl.keystore.location={CASE_DIR}/store.pem
sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
listener.name.sasl_ssl.connections.max.reauth.ms=2000
log.cleaner.backoff.ms=100
offsets.topic.num.partitions=2
transaction.state.log.num.partitions=1
""" + "".join(MODULE.format(*words) for words in (
    ("scram-sha-256", "scram.Scram", ""), ("scram-sha-512", "scram.Scram", ""),
    ("oauthbearer", "oauthbearer.OAuthBearer", 'unsecuredLoginStringClaim_sub="kafka"')))
LOGIN = ("security.protocol=SASL_SSL", f"ssl.ca.location={CASE_DIR}/tls/ca.pem",
         "sasl.mechanism=SCRAM-SHA-512", "sasl.username=ann",
         f"sasl.password.file={CASE_DIR}/password")
NAMES = {"plain": {}, "stamped": {"message.timestamp.type": "LogAppendTime"},
         "compacted": {"cleanup.policy": "compact", "segment.ms": "100",
                       "min.cleanable.dirty.ratio": "0.001"}}


def consume(name):
    """Returns the records, and the end."""
    consumer = confluent_kafka.Consumer(CONFIG | {"group.id": "g", "enable.partition.eof": True,
                                                  "enable.auto.commit": False})
    consumer.assign([TopicPartition(name, 0, confluent_kafka.OFFSET_BEGINNING)])
    found = []
    while not (m := consumer.poll(30)).error():
        found.append((m.offset(), m.timestamp()[1], m.key(), m.value(), m.headers() or []))
    end = consumer.get_watermark_offsets(TopicPartition(name, 0))[1]
    consumer.commit(offsets=[TopicPartition(name, 0, end)], asynchronous=False)
    consumer.close()
    return found, end


def produce():
    for codec in "none", "gzip", "snappy", "lz4", "zstd":
        producer = confluent_kafka.Producer(CONFIG | {"transactional.id": "x",
                                                      "compression.type": codec})
        producer.init_transactions(60)
        for commits in True, False, True, False:
            producer.begin_transaction()
            for name in NAMES:
                for i in range(300):
                    key = b"same" if i % 100 == 50 else f"{codec} {commits} {i}".encode()
                    producer.produce(name, None if i == 7 else b"value %d " % i * 9, key,
                                     headers=[("h", b"v"), ("n", None)][:i % 3], timestamp=0)
            producer.flush()
            (producer.commit_transaction if commits else producer.abort_transaction)(60)
    return producer


def allow(resource_type, name, operation):
    acl = confluent_kafka.admin.AclBinding(resource_type, name, "LITERAL", "User:ann", "*",
                                           operation, "ALLOW")
    admin.create_acls([acl])[acl].result()


def check_records(client, producer):
    topics = {row.name.decode(): row.id for row in client.query(TOPICS)}
    for name in NAMES:
        def is_equal(name=name):
            wanted, end = consume(name)
            slot = client.pull(name.encode(), topic_id=topics[name])
            client.wait_copied(slot, end)
            return slot.records() == wanted and (slot, wanted, end)
        # The cleaner may run between the two reads.
        slot, wanted, end = wait_until(is_equal, 60 if name == "compacted" else 0, name)
        assert_eq({0, 1, 2, 3, 4}, {m.kind for m in slot.messages if m.type != SKIP})
        assert_eq(name == "compacted", HOLE in {skip[0] for skip in slot.skips()})
        assert_eq({name == "stamped"}, {m.number for m in slot.messages if m.type != SKIP})
        inside = client.pull(name.encode(), offset=wanted[-9][0], epoch=slot.epoch, slot=1)
        client.wait_copied(inside, end)
        assert_eq(wanted[-9:], inside.records())
    slot = client.pull(b"plain")
    producer.begin_transaction()
    producer.produce("plain", b"open")
    producer.flush()
    client.wait(lambda: slot.state and slot.state.end > slot.state.stable_end == slot.position)
    end = slot.state.end
    producer.commit_transaction(60)
    client.wait_copied(slot, end + 1)
    # The session expires meanwhile, and the link logs in again without a failure.
    for _ in range(8):
        cnt = client.fetched_cnt
        client.wait(lambda: client.fetched_cnt > cnt or slot.state.kind != FETCHING)
        assert_eq(FETCHING, slot.state.kind, slot.state.text)
    for epoch in -1, slot.epoch:
        past = client.pull(b"plain", offset=end + 9, epoch=epoch, slot=1)
        assert_eq(end + 1, client.wait_state(past, DIVERGED).end)
    next(iter(admin.delete_records([TopicPartition("plain", 0, 100)]).values())).result()
    assert_eq(100, client.wait_state(client.pull(b"plain", offset=5, epoch=0, slot=1),
                                     OVERTAKEN).offset)
    return slot, end + 1


(kafka, address), = apache.start_cluster(
    [CASE_DIR + "/kafka"], JARS, "-Xmx512m", "-XX:TieredStopAtLevel=1", settings=SETTINGS_TEXT,
    format_options=[f"--add-scram=SCRAM-SHA-{n}=[name=ann,password=secret]" for n in (256, 512)])
try:
    CONFIG = {"bootstrap.servers": address, "log_level": 0}
    admin = AdminClient(CONFIG)
    for done in admin.create_topics([NewTopic(name, 1, config=config) for name, config in
                                     NAMES.items()], request_timeout=120).values():
        done.result()
    transactional = produce()
    wait_until(lambda: len(consume("compacted")[0]) < 2000, 90, "Kafka compacts")
    assert_refused(f"localhost:{SECURE}", "security.protocol")
    assert_refused(f"localhost:{SECURE}", "expect a login", *LOGIN, "security.protocol=SSL")
    assert_refused(f"127.0.0.1:{SECURE}", "another host name", *LOGIN)
    assert_refused(f"localhost:{SECURE}", "sasl.username", *LOGIN, "sasl.username=bob")
    assert_refused(f"localhost:{SECURE}", "sasl.mechanism", *LOGIN, "sasl.mechanism=PLAIN")
    assert_refused(address, "security.protocol", *LOGIN)
    assert_refused(address, "security.protocol", *LOGIN, "security.protocol=SASL_PLAINTEXT")
    for more in (["sasl.mechanism=SCRAM-SHA-256"],
                 ["sasl.mechanism=OAUTHBEARER", f"sasl.oauthbearer.token.file={CASE_DIR}/token"]):
        with Client(f"localhost:{SECURE}", *LOGIN, *more) as link:
            assert_eq([], link.query(TOPICS))
    with Client(f"localhost:{SECURE}", *LOGIN) as link:
        denied = link.pull(b"plain")
        link.wait_state(denied, RETRYING, "ACL Read on the source's topic plain")
        assert "ACL Describe on the source's cluster" in link.ask(ACLS).text
        assert b"DescribeConfigs" in link.query(SETTINGS, Row(b"plain"))[0].text
        assert b"Describe on the source's group g" in link.query(COMMITS, Row(key=b"g"))[0].text
        for rule in (("TOPIC", "*", "READ"), ("TOPIC", "*", "DESCRIBE_CONFIGS"),
                     ("GROUP", "*", "DESCRIBE"), ("BROKER", "kafka-cluster", "DESCRIBE")):
            allow(*rule)
        link.wait_state(denied, FETCHING)
        plain, plain_end = check_records(link, transactional)
        assert_eq(4, len(link.query(ACLS)))
        assert_eq([(b"g", b"classic")], [(row.key, row.name) for row in link.query(GROUPS)])
        assert_eq(set(NAMES), {row.name.decode() for row in link.query(COMMITS, Row(key=b"g"))})
        assert_eq([], link.query(COMMITS, Row(b"share", b"none")))
        assert_eq([100, plain_end], [row.num[0] for row in link.query(
            OFFSETS, Row(b"plain", num=(-2,)), Row(b"plain", num=(-1,)))])
        assert_eq({b"cleanup.policy", b"segment.ms", b"min.cleanable.dirty.ratio"},
                  {row.key for row in link.query(SETTINGS, Row(b"compacted")) if row.num[0]})
        assert_eq(-errno.EOPNOTSUPP, link.ask(PEER).number)
        admin.delete_topics(["plain"])["plain"].result()
        link.wait_state(plain, DELETED)
        admin.create_topics([NewTopic("plain", 1)])["plain"].result()
        link.wait_state(plain, RECREATED)
finally:
    kafka.kill()
    kafka.wait()
