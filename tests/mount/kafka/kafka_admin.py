#!/usr/bin/env python3
# flags: timeout=120
# Kafka admin requests create, change and delete the mount's topics and groups. Clients receive the
# mount's error messages.
from t import *
from clients import *

import confluent_kafka
from confluent_kafka import admin


def done(futures):
    """Returns the result or the error of each call, by resource."""
    def one(future):
        try:
            return future.result(20)
        except confluent_kafka.KafkaException as e:
            return e.args[0]
    return {key: one(future) for key, future in futures.items()}


def refused(code, sentence, futures):
    error, = done(futures).values()
    assert_eq(code, error.name())
    assert sentence in error.str(), error.str()


with Broker(), Kafka() as kafka:
    client = admin.AdminClient({"bootstrap.servers": kafka.address})

    # Topics.
    made = client.create_topics([admin.NewTopic("t", 3, config={"retention.ms": "86400000"}),
                                 admin.NewTopic("u")])
    assert_eq({"t": None, "u": None}, done(made))
    assert b"num.partitions=3\n" in read("t/config") and b"retention.ms=86400000\n" in \
        read("t/config")
    refused("TOPIC_ALREADY_EXISTS", "", client.create_topics([admin.NewTopic("t", 1)]))
    refused("TOPIC_EXCEPTION", "", client.create_topics([admin.NewTopic("no/topic", 1)]))
    refused("INVALID_CONFIG", 'not "soon"', client.create_topics(
        [admin.NewTopic("v", 1, config={"retention.ms": "soon"})]))
    # A setting cannot smuggle in another command.
    refused("INVALID_CONFIG", "retention.ms must be", client.create_topics(
        [admin.NewTopic("v", 1, config={"retention.ms": "5\ndelete-records t 0 latest"})]))
    assert_eq({"t": None}, done(client.create_partitions([admin.NewPartitions("t", 5)])))
    refused("INVALID_PARTITIONS", "can only be increased",
            client.create_partitions([admin.NewPartitions("t", 2)]))
    assert_eq(5, len(read("t/status").splitlines()))

    # Settings.
    resource = admin.ConfigResource("topic", "t", incremental_configs=[
        admin.ConfigEntry("max.message.bytes", "5000",
                          incremental_operation=admin.AlterConfigOpType.SET),
        admin.ConfigEntry("retention.ms", None,
                          incremental_operation=admin.AlterConfigOpType.DELETE)])
    assert_eq([None], list(done(client.incremental_alter_configs([resource])).values()))
    settings, = done(client.describe_configs([admin.ConfigResource("topic", "t")])).values()
    assert_eq(("5000", "604800000"),
              (settings["max.message.bytes"].value, settings["retention.ms"].value))
    # Settings that Kafka lacks are read-only, so tools omit them when they copy a topic to Kafka.
    # In the other direction, deleting a setting that topicfs lacks succeeds.
    assert_eq(["acks", "hot.keys", "key.index", "key.ttl.ms", "num.partitions",
               "remote.upload.interval.ms", "replication.factor", "resumable.start", "schema",
               "storage.format", "sync"],
              sorted(name for name, s in settings.items() if s.is_read_only))
    resource = admin.ConfigResource("topic", "t", incremental_configs=[
        admin.ConfigEntry("remote.storage.enable", None,
                          incremental_operation=admin.AlterConfigOpType.DELETE)])
    assert_eq([None], list(done(client.incremental_alter_configs([resource])).values()))
    resource = admin.ConfigResource("topic", "t", incremental_configs=[admin.ConfigEntry(
        "retention.mss", "5", incremental_operation=admin.AlterConfigOpType.SET)])
    refused("INVALID_CONFIG", "retention.mss", client.incremental_alter_configs([resource]))

    # A tool that copies ACLs learns that there are none.
    any_acl = struct.pack(">bhbhhbb", 1, -1, 1, -1, -1, 1, 1)
    assert_eq((0, -1, 0), struct.unpack_from(">hhi", kafka.ask(29, 1, any_acl), 4))

    # Records.
    append("t/2", b"one\ntwo\nthree\n")
    part = confluent_kafka.TopicPartition("t", 2, 2)
    assert_eq(2, done(client.delete_records([part]))[part].low_watermark)
    assert_eq(b"three\n", read("t/2"))

    # Groups with Kafka members, with shell members, and without members.
    consumer = confluent_kafka.Consumer({"bootstrap.servers": kafka.address, "group.id": "g",
                                         "client.id": "me", "auto.offset.reset": "earliest"})
    consumer.subscribe(["t"])
    assert_eq(b"three", consumer.poll(20).value())
    make_group("shell")
    listed = client.list_consumer_groups().result(20).valid
    assert_eq({"g": "STABLE", "shell": "EMPTY"}, {g.group_id: g.state.name for g in listed})
    described = done(client.describe_consumer_groups(["g"]))["g"]
    assert_eq([("me", 5)], [(m.client_id, len(m.assignment.topic_partitions))
                            for m in described.members])
    refused("NON_EMPTY_GROUP", "", client.delete_consumer_groups(["g"]))
    consumer.close()
    assert_eq(3, committed("g", "t", 2))
    assert_eq({"g": None}, done(client.delete_consumer_groups(["g"])))
    refused("GROUP_ID_NOT_FOUND", "", client.delete_consumer_groups(["g"]))
    assert_eq(["shell"], os.listdir(group("")))

    assert_eq({"u": None}, done(client.delete_topics(["u"])))
    refused("UNKNOWN_TOPIC_OR_PART", "", client.delete_topics(["u"]))
    assert not os.path.exists(topic("u"))
