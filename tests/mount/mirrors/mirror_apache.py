#!/usr/bin/env python3
# flags: timeout=900 long=java-mirrors
# A link copies Apache Kafka 3.9 and 4.4 over TLS with SCRAM: every codec, broker timestamps,
# aborted transactions, compacted and purged topics, and group offsets. It explains a wrong password
# and a missing permission, and check, verify, import-acls and promote work.
from apache_source import *
from confluent_kafka.admin import (AclBinding, AclOperation, AclPermissionType, AlterConfigOpType,
                                   ConfigEntry, ConfigResource, NewPartitions, ResourcePatternType,
                                   ResourceType)

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
CERTS = CASE_DIR + "/certs"
# PLAINTEXT is only the listener's name.
SECURE = apache.AUTHORIZER + f"""super.users=User:ANONYMOUS;User:admin
ssl.truststore.type=PEM
ssl.truststore.location={CERTS}/ca.pem
ssl.keystore.type=PEM
ssl.keystore.location={CERTS}/keystore
listener.security.protocol.map=PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT
inter.broker.listener.name=PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
listener.name.plaintext.scram-sha-512.sasl.jaas.config=\
org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="admin";
listener.name.plaintext.scram-sha-512.connections.max.reauth.ms=10000
log.cleaner.backoff.ms=100
"""
LOGIN = {"security.protocol": "SASL_SSL", "ssl.ca.location": CERTS + "/ca.pem",
         "sasl.mechanism": "SCRAM-SHA-512"}
USERS = tuple(word for user in ("admin", "link") for word in
              ("--add-scram", f"SCRAM-SHA-512=[name={user},password={user}]"))


def save(path, text):
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)


def allow(user, kind, name, *operations, pattern="LITERAL", host="*", permission="ALLOW"):
    rules = [AclBinding(ResourceType[kind], name, ResourcePatternType[pattern], "User:" + user,
                        host, AclOperation[operation], AclPermissionType[permission])
             for operation in operations]
    for done in old.admin.create_acls(rules).values():
        done.result()


def send(producer, name, cnt, keys=None):
    for i in range(cnt):
        value = None if i % 11 == 3 else b"" if i % 11 == 4 else b"\0\xff\n%d " % i * (i % 40)
        key = b"%d" % keys[i] if keys else (None, b"", b"key\n%d" % i)[i % 3]
        producer.produce(name, value, key, 0, timestamp=int(time.time() * 1000) - i * 7 % 5000,
                         headers=[("a", b"1"), ("a", None), ("é", b"")][:i % 4])
    assert_eq(0, producer.flush(LIMIT_S))


def fill():
    """Each topic gets batches of each codec."""
    for i, codec in enumerate(CODECS):
        settings = {"compression.type": codec, "linger.ms": 50}
        producer = old.producer(settings)
        for name in "plain", "stamped", "recompressed", "purged":
            send(producer, name, 200)
        send(producer, "plain", 1)
        producer.produce("plain", random.randbytes(900000), partition=0)
        # The next batch replaces every second key, so compaction leaves holes within batches.
        send(producer, "compacted", 100, [k if k % 2 else 100 * i + k for k in range(100)])
        pair = [old.producer(settings | {"transactional.id": name}) for name in "ab"]
        for each in pair:
            each.init_transactions(LIMIT_S)
            each.begin_transaction()
        for each in pair * 2:
            send(each, "aborted", 30)
            send(each, "compacted", 10, range(5000, 5010))
        pair[0].commit_transaction(LIMIT_S)
        pair[1].abort_transaction(LIMIT_S)


def compact():
    """Only a new segment lets Kafka compact the previous one."""
    producer = old.producer()

    def is_compacted():
        send(producer, "compacted", 1, [9999])
        keys = [record[3] for record in old.records("compacted") if record[3] != b"9999"]
        return len(keys) == len(set(keys))
    old.retry(is_compacted, "Kafka has compacted the topic")


def connect():
    password = CASE_DIR + "/password"
    save(password, "wrong\n")
    os.chmod(password, 0o600)
    link = new.link(old, *(f"{key}={value}" for key, value in LOGIN.items()), "sasl.username=link",
                    "sasl.password.file=" + password, "topics=.*", "groups=.*",
                    "sync.interval.ms=200", "topic.min.compaction.lag.ms=86400000")

    def wait_reason(regex):
        print(link.wait(lambda: re.search(f"reason=.*{regex}.*", link.read("status")),
                        f"the status has {regex}", 60)[0])
    wait_reason("password")
    save(password, "link\n")
    wait_reason("Describe")
    allow("link", "TOPIC", "*", "DESCRIBE")
    wait_reason("DescribeConfigs")
    allow("link", "TOPIC", "*", "DESCRIBE_CONFIGS")
    wait_reason("Read")
    allow("link", "TOPIC", "*", "READ")
    allow("link", "GROUP", "*", "DESCRIBE")
    return link


def check_acls():
    link.fails("EACCES", "Describe", "import-acls")
    allow("link", "BROKER", "kafka-cluster", "DESCRIBE")
    allow("anna", "TOPIC", "billing.", "WRITE", pattern="PREFIXED")
    allow("anna", "TRANSACTIONAL_ID", "bill", "WRITE")
    allow("bob", "TOPIC", "plain", "READ", host="192.0.2.1")
    allow("eve", "TOPIC", "plain", "ALL", host="192.0.2.1", permission="DENY")
    assert "skipped rules: 1" in report_of(link, "import-acls")
    assert_eq(b"", new.any.read("cluster/acls"))
    report_of(link, "import-acls apply")
    rules = new.any.read("cluster/acls").decode().splitlines()
    assert {"allow User:anna write topic billing.*", "deny User:eve all topic plain",
            "allow User:link describe cluster"} < set(rules), rules
    assert_eq(8, len(rules), rules)


def check_following():
    old.admin.create_partitions([NewPartitions("plain", 3)])["plain"].result()
    change = ConfigResource(ResourceType.TOPIC, "plain", incremental_configs=[
        ConfigEntry("retention.ms", "123456789", incremental_operation=AlterConfigOpType.SET)])
    old.admin.incremental_alter_configs([change])[change].result()
    old.retry(lambda: len(old.partitions("plain")) == 3, "the partitions exist")
    old.write("plain", range(10))
    link.wait(lambda: b"\nretention.ms=123456789\n" in b"\n" + new.any.read("topics/plain/config"),
              "the setting is copied", 60)
    wait_equal(old, link, "plain")


def commit(offset):
    with old.consumer("billing") as consumer:
        consumer.commit(offsets=[TopicPartition("aborted", 0, offset, "note")], asynchronous=False)


def check_promotion():
    commit(70)
    producer = old.producer({"transactional.id": "open"})
    producer.init_transactions(LIMIT_S)
    producer.begin_transaction()
    send(producer, "aborted", 5)
    link.wait_state("aborted", "waiting")
    link.configure("promote.timeout.ms=1000")
    link.fails("EBUSY", "transaction", "promote all")
    link.configure("promote.timeout.ms=")
    producer.commit_transaction(LIMIT_S)
    old.retry(lambda: old.records("aborted")[-1][1] == old.offsets("aborted")[0] - 2, "the commit")
    report_of(link, "promote all")
    wait_equal(old, link, "aborted")
    offset, = Client(new.address).committed("billing", "aborted")
    assert_eq((70, "note"), (offset.offset, offset.metadata))
    old.write("aborted", ["late"])
    link.wait_state("aborted", "split")


allow_log(".")
run(TOPICFS, "cert", CERTS, "gateway@127.0.0.1", cwd=CASE_DIR)
run("openssl pkey -in gateway.key | cat - gateway.pem > keystore", cwd=CERTS)
for jars in "kafka-old", "kafka-java":
    with Apache(jars, 1, SECURE, LOGIN | {"sasl.username": "admin", "sasl.password": "admin"},
                USERS) as old, Site(jars) as new:
        topics = {"plain": ("flush.ms=60000",), "aborted": (), "purged": (),
                  "stamped": ("message.timestamp.type=LogAppendTime",),
                  "recompressed": ("compression.type=snappy",),
                  "compacted": ("cleanup.policy=compact", "min.cleanable.dirty.ratio=0",
                                "segment.ms=100")}
        for topic_name, topic_settings in topics.items():
            old.create(topic_name, 1, *topic_settings)
        fill()
        compact()
        for purged in old.admin.delete_records([TopicPartition("purged", 0, 333)]).values():
            purged.result()
        commit(10)
        link = connect()
        wait_equal(old, link, *topics)
        checked = report_of(link, "check")
        assert "problems: 0" in checked and "topic=plain partitions=1 action=continue" in checked
        assert "not copied: the setting flush.ms=60000 of topic plain" in checked
        assert re.search(r"records: [1-9]\d+; .* differences: 0", report_of(link, "verify"))
        check_following()
        check_acls()
        check_promotion()
