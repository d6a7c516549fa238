#!/usr/bin/env python3
# With delete.topic.enable=false, no interface deletes a topic, even for root.
from clients import Kafka
from kafka.protocol import admin
from kafka_administration import BAD_REQUEST, BROKER, Administrator
from t import *
from web import Web, refused

TOPIC_DELETION_DISABLED = 73

with Broker("--set", "delete.topic.enable=false"), Kafka() as kafka, Web() as web:
    make_topic("t")
    assert_errno("EPERM", os.rmdir, topic("t"))
    assert_errors_line("topics/t: .*delete.topic.enable")
    refused(403, web.ask("DELETE", "topics/t"), "delete.topic.enable")
    client = Administrator(kafka.port)
    assert_eq(TOPIC_DELETION_DISABLED, client.delete("t"))
    old = client.call(admin.DeleteTopicsRequest, 2, topic_names=["t"], timeout_ms=30000)
    assert_eq(BAD_REQUEST, old.responses[0].error_code)
    assert_eq("false", client.describe("1", BROKER)["delete.topic.enable"].value)
    assert_eq(["t"], os.listdir(topic("")))
