#!/usr/bin/env python3
# flags: slow timeout=180
# confluent-kafka's Avro, JSON and Protobuf serializers work with references, with and without
# auto.register.schemas. The broker validates their output, the mount decodes it to the same values,
# and their deserializers read what the mount encodes. The same holds on three
# brokers after a restart of all of them.
import importlib
import json
import os
import sys
from collections.abc import Callable
from typing import Any, NamedTuple

from clients import Kafka
from t import CASE_DIR, MNT, Broker, assert_eq, assert_errno, run
from three import Cluster

# The client needs a newer attrs than the one that `web` would load.
sys.path[:0] = [os.environ["SOURCE"] + "/build/registry-client", CASE_DIR]
from web import Web
from confluent_kafka import Producer
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.json_format import ParseDict

VALUE = {"item": "chair", "price": {"cents": 250}, "at": "2026-02-02T10:30:00.123456Z"}
PROTO = {
    "money": 'syntax = "proto3";\npackage shop;\nmessage Money { int32 cents = 1; }\n',
    "order": """// An order.
syntax = "proto3";
package shop;
import "google/protobuf/timestamp.proto";
import "shop/money.proto";
message Order {
  string item = 1;
  Money price = 2;
  google.protobuf.Timestamp at = 3;
}
""",
}


def avro_record(name: str, **fields: object) -> dict[str, object]:
    listed = [{"name": n, "type": t} for n, t in fields.items()]
    return {"type": "record", "name": name, "namespace": "shop", "fields": listed}


AVRO = (
    avro_record("Money", cents="int"),
    avro_record("Order", item=["null", "string"], price="shop.Money", at="string"),
)
JSON = (
    {"type": "object", "properties": {"cents": {"type": "integer"}}},
    {
        "title": "Order",
        "type": "object",
        "properties": {"price": {"$ref": "money.json"}},
    },
)


class Codec(NamedTuple):
    serialize: Callable[..., bytes]
    deserialize: Callable[..., object]
    value: object


def write(path: str, text: str) -> None:
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)


def register_as_files(mnt: str) -> None:
    """The texts differ from those that the serializers send."""
    for kind, name, subject, texts in (
        ("avro", "shop.Money", "money-avro", [json.dumps(s, indent=3) for s in AVRO]),
        ("json", "money.json", "money-json", [json.dumps(s, indent=3) for s in JSON]),
        ("proto", "shop/money.proto", "shop%2Fmoney.proto", list(PROTO.values())),
    ):
        line = f"reference subject={subject} version=1 name={name}\n"
        for directory, text in (
            (subject, texts[0]),
            (f"{kind}-files-value", line + texts[1]),
        ):
            os.mkdir(f"{mnt}/schemas/{directory}")
            write(f"{mnt}/schemas/{directory}/1", text)


def codecs(web: Web, is_auto: bool) -> dict[str, Codec]:
    registry = SchemaRegistryClient({"url": f"http://127.0.0.1:{web.port}"})
    conf = {"auto.register.schemas": is_auto}
    avro = Schema(
        json.dumps(AVRO[1]), "AVRO", [SchemaReference("shop.Money", "money-avro", 1)]
    )
    text = Schema(
        json.dumps(JSON[1]), "JSON", [SchemaReference("money.json", "money-json", 1)]
    )
    order: Any = importlib.import_module("shop.order_pb2").Order
    return {
        "avro": Codec(
            AvroSerializer(registry, avro, conf=conf), AvroDeserializer(registry), VALUE
        ),
        "json": Codec(
            JSONSerializer(text, registry, conf=conf),
            JSONDeserializer(None, schema_registry_client=registry),
            VALUE,
        ),
        "proto": Codec(
            ProtobufSerializer(order, registry, conf),
            ProtobufDeserializer(order, {}, registry),
            ParseDict(VALUE, order()),
        ),
    }


def append(path: str, data: bytes) -> None:
    with open(path, "ab", buffering=0) as f:
        f.write(data)


def produce(mnt: str) -> None:
    register_as_files(mnt)
    with Web(mount=mnt) as web, Kafka(mount=mnt) as kafka:
        producer = Producer({"bootstrap.servers": kafka.address})
        errors = []
        for how in "files", "auto":
            for kind, codec in codecs(web, how == "auto").items():
                name = f"{kind}-{how}"
                data = codec.serialize(
                    codec.value, SerializationContext(name, MessageField.VALUE)
                )
                os.mkdir(f"{mnt}/topics/{name}")
                write(f"{mnt}/topics/{name}/config", f"schema={name}-value\n")
                producer.produce(name, data, on_delivery=lambda e, _: errors.append(e))
                assert_errno("EBADMSG", append, f"{mnt}/topics/{name}/0.msg", data[:-1])
        producer.flush(30)
        assert_eq([None] * 6, errors)
        # Each schema has one id, and the serializers added no version to the referenced subjects.
        listed = web.get("/schemas").json
        assert_eq((9, 6), (len(listed), len({s["id"] for s in listed})))
        assert (
            "message Order"
            in web.get("/subjects/proto-auto-value/versions/1").json["schema"]
        )


def consume(mnt: str) -> None:
    with Web(mount=mnt) as web:
        for kind, codec in codecs(web, False).items():
            for name in f"{kind}-files", f"{kind}-auto":
                path, context = (
                    f"{mnt}/topics/{name}/",
                    SerializationContext(name, "value"),
                )
                wrong = {"value": {**VALUE, "price": {"cents": "many"}}}
                assert_errno(
                    "EBADMSG",
                    append,
                    path + "0.jsonl",
                    b"%s\n" % json.dumps(wrong).encode(),
                )
                append(
                    path + "0.jsonl", b"%s\n" % json.dumps({"value": VALUE}).encode()
                )
                with open(path + "all.jsonl", encoding="utf-8") as f:
                    assert_eq(
                        [VALUE, VALUE], [json.loads(line)["value"] for line in f], name
                    )
                # Plain JSON is stored without a schema id on a topic with a JSON Schema.
                for offset in range(1 if kind == "json" else 2):
                    with open(f"{path}0@{offset}.msg", "rb", buffering=0) as raw:
                        assert_eq(
                            codec.value,
                            codec.deserialize(raw.read(4096), context),
                            name,
                        )


os.mkdir("shop")
for stem, source in PROTO.items():
    write(f"shop/{stem}.proto", source)
run("protoc", "--python_out=.", "shop/money.proto", "shop/order.proto", cwd=CASE_DIR)
with Broker():
    produce(MNT)
    consume(MNT)
with Cluster() as cluster:
    produce(cluster[1].mnt)
    cluster[1].kill()
    cluster[2].stop()
    cluster[3].stop()
    for node in cluster:
        node.start()
    for node in cluster:
        node.wait_ready()
    for topic_name in os.listdir(cluster[2].path("topics")):
        cluster.wait_in_sync(topic_name)
    consume(cluster[2].mnt)
