#!/usr/bin/env python3
# The old AlterConfigs turns tiered storage off only if it names the setting.
from backups import STORE, URL_OPTION
from clients import Kafka
from kafka_administration import BAD_CONFIG, Administrator
from t import *

os.mkdir(STORE)
with Broker(*URL_OPTION), Kafka() as kafka:
    client = Administrator(kafka.port)
    wanted = {"remote.storage.enable": "true", "retention.ms": "-1"}
    assert_eq(0, client.create("t", settings=wanted))
    assert_eq(BAD_CONFIG, client.replace("t", {"max.message.bytes": "2000000"}))
    assert_eq(wanted, client.own("t"))
    assert_eq(0, client.replace("t", wanted | {"max.message.bytes": "2000000"}))
    assert_eq(0, client.replace("t", {"remote.storage.enable": "false"}))
    assert_eq(0, client.replace("t", {}))
