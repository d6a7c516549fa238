#!/usr/bin/env python3
# Every version of the group requests responds as Kafka does. kafka_group_reference runs the same
# checks against Apache Kafka.
from kafka_group_checks import check_all
from kafka_group_client import GroupClient
from clients import Kafka
from t import Broker

with Broker(), Kafka() as kafka:
    check_all(GroupClient(kafka.port))
