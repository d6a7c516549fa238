#!/usr/bin/env python3
# The schema API is compatible with existing schema registry clients. Registered schemas are files
# in the mount, and are enforced there. A real client is also tested.
import sys

from t import *

# The client needs a newer attrs than the one that `web` would load.
sys.path.insert(0, os.environ["SOURCE"] + "/build/registry-client")
from web import *

KINDS = "application/vnd.schemaregistry.v1+json"


def text(**properties):
    return json.dumps({"type": "object", "properties": properties, "additionalProperties": False})


def body(schema, kind="JSON"):
    return {"schema": schema, "schemaType": kind}


def refuse(status, code, answer):
    problem = refused(status, answer)
    assert_eq((code, problem["detail"]), (problem["error_code"], problem["message"]))


def try_client(url):
    from confluent_kafka.schema_registry import SchemaRegistryClient
    from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
    from confluent_kafka.serialization import MessageField, SerializationContext

    registry = SchemaRegistryClient({"url": url})
    context = SerializationContext("orders", MessageField.VALUE)
    order = {"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}]}
    written = AvroSerializer(registry, json.dumps(order))({"item": "chair"}, context)
    assert_eq({"item": "chair"}, AvroDeserializer(registry)(written, context))
    make_topic("orders", 1, "schema=orders-value")
    append("orders/0.msg", written)
    assert_errno("EBADMSG", append, "orders/0.msg", written[:-1])


ONE, TWO, THREE = text(a={"type": "integer"}), text(a={"type": "integer"}, b={}), text(a={})
STRING = text(a={"type": "string"})

with Broker(), Web() as web:
    assert_eq([], web.get("/subjects").json)
    assert_eq({"id": 1}, web.post("/subjects/s/versions?normalize=False", body(ONE),
                                  **{"Content-Type": KINDS}).json)
    assert_eq({"id": 2}, web.post("/subjects/s/versions", body(TWO)).json)
    assert_eq({"id": 1}, web.post("/subjects/s/versions", body(ONE)).json)
    refuse(409, 409, web.post("/subjects/s/versions", body(STRING)))
    for wrong in (body('{"type":"strng"}'), body("{"), body(ONE, "PROTOBUF"), {"key": "JSON"}):
        refuse(422, 42201, web.post("/subjects/x/versions", wrong))
    assert_eq(["s"], web.get("/subjects").json)
    assert_eq([1, 2], web.get("/subjects/s/versions").json)
    with open(MNT + "/schemas/s/1") as f:
        assert_eq(ONE, f.read())
    latest = {"subject": "s", "id": 2, "version": 2, "schemaType": "JSON", "schema": TWO}
    assert_eq(latest, web.get("/subjects/s/versions/latest").json)
    assert_eq(latest, web.post("/subjects/s", body(TWO)).json)
    assert_eq(TWO, json.dumps(web.get("/subjects/s/versions/2/schema").json))
    assert_eq(ONE, web.get("/schemas/ids/1?subject=s").json["schema"])
    assert_eq([{"subject": "s", "version": 1}], web.get("/schemas/ids/1/versions").json)
    refuse(404, 40401, web.get("/subjects/x/versions"))
    refuse(404, 40402, web.get("/subjects/s/versions/3"))
    refuse(422, 42202, web.get("/subjects/s/versions/new"))
    refuse(404, 40403, web.get("/schemas/ids/9"))
    refuse(404, 40403, web.post("/subjects/s", body(THREE)))
    refuse(405, 405, web.ask("DELETE", "/mode"))
    refuse(404, 404, web.get("/exporters"))

    check = "/compatibility/subjects/s/versions"
    assert_eq(True, web.post(check + "/latest", body(THREE)).json["is_compatible"] is False)
    assert_eq(True, web.post(check + "/1", body(THREE)).json["is_compatible"])
    assert_eq(False, web.post(check, body(THREE)).json["is_compatible"])
    assert_eq({"compatibilityLevel": "BACKWARD"}, web.get("/config/s").json)
    assert_eq({"compatibility": "NONE"},
              web.ask("PUT", "/config/s", {"compatibility": "NONE"}).json)
    assert_eq({"id": 3}, web.post("/subjects/s/versions", body(THREE)).json)
    refuse(422, 42203, web.ask("PUT", "/config/s", {"compatibility": "SOME"}))
    refuse(422, 42203, web.ask("PUT", "/config/new", {"compatibility": "SOME"}))
    assert_eq(["s"], web.get("/subjects").json)
    assert_eq({"compatibilityLevel": "BACKWARD"}, web.ask("DELETE", "/config/s").json)

    # A string type is valid in both schema languages. A schema that a topic uses is not deleted.
    assert_eq({"id": 4}, web.post("/subjects/key/versions", {"schema": '{"type":"string"}'}).json)
    for wish, subjects in (("", ["key", "s"]), ("subjectPrefix=k&deleted=false", ["key"]),
                           ("subjectPrefix=keys", []), ("subjectPrefix=:*:", ["key", "s"]),
                           ("subjectPrefix=:*:s&offset=0", ["s"]), ("deletedOnly=true", [])):
        assert_eq(subjects, web.get("/subjects?" + wish).json, wish)
    os.mkdir(MNT + "/schemas/new")
    assert_eq(["key", "s"], web.get("/subjects").json)
    os.rmdir(MNT + "/schemas/new")
    assert_eq("AVRO", web.get("/subjects/key/versions/1").json["schemaType"])
    make_topic("t", 1, "schema=s")
    problem = refused(422, web.post("topics/t/messages", {"value": {"c": 1}}), "is not defined in")
    assert_eq("EBADMSG", problem["errno"])
    refused(409, web.ask("DELETE", "/subjects/s"), "topic t has schema=s")
    configure("t", "schema=")
    assert_eq(3, web.ask("DELETE", "/subjects/s/versions/latest").json)
    assert_eq([1, 2], web.ask("DELETE", "/subjects/s").json)
    assert_eq(["key"], os.listdir(MNT + "/schemas"))

    try_client(f"http://127.0.0.1:{web.port}")
