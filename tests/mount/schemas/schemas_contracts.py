#!/usr/bin/env python3
# The registry stores and serves a schema's metadata and ruleSet, and counts them in its identity. A
# version inherits the part that it does not specify. confluent-kafka's serializer runs a rule that
# only the registry knows.
import sys

from t import *

# The client needs a newer attrs than the one that `web` would load.
sys.path.insert(0, os.environ["SOURCE"] + "/build/registry-client")
from registry_source import avro
from web import Web
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.rule_registry import RuleRegistry
from confluent_kafka.schema_registry.serde import RuleExecutor
from confluent_kafka.serialization import MessageField, SerializationContext

TEXT = avro("Order", "string")
RULE = {"name": "hide", "type": "MASK", "tags": ["PII", "CARD"], "params": {"with": "*", "n": 4}}
STORED = {"domainRules": [RULE | {"kind": "TRANSFORM", "mode": "WRITEREAD", "disabled": False,
                                  "tags": ["CARD", "PII"], "params": {"n": "4", "with": "*"}}]}
OWNER = {"properties": {"owner": "reference subject=é\n"}, "tags": {"**.f0": ["PII"]}}


class Mask(RuleExecutor):
    def type(self):
        return "MASK"

    def transform(self, ctx, message):
        return {"f0": ctx.rule.params.params["with"] * int(ctx.rule.params.params["n"])}


def client():
    """A new client has nothing cached."""
    return SchemaRegistryClient({"url": f"http://127.0.0.1:{web.port}"})


def post(path, text=TEXT, **fields):
    return web.post("/subjects/" + path, json.dumps({"schema": text, **fields}, indent=1))


def register(subject, text=TEXT, **fields):
    answer = post(subject + "/versions", text, **fields)
    assert_eq(200, answer.status, repr(answer))
    return answer.json["id"]


def find(subject, text=TEXT, **fields):
    return post(subject, text, **fields).json.get("version")


def contract_of(path):
    got = web.get(path).json
    return got.get("metadata"), got.get("ruleSet")


def check_identity():
    assert_eq(1, register("t-value"))
    assert_eq(1, find("t-value", ruleSet=STORED), "a version without a contract is the fallback")
    assert_eq(2, register("t-value", metadata=OWNER, ruleSet={"domainRules": [RULE]}))
    for path in "/subjects/t-value/versions/2", "/schemas/ids/2":
        assert_eq((OWNER, STORED), contract_of(path))
    assert_eq((None, None), contract_of("/schemas/ids/1"))
    assert_eq([1, 2], [find("t-value"), find("t-value", " " + TEXT, ruleSet=STORED)])
    # The client spells the same contract in its own way.
    fetched = client().get_schema(2)
    assert_eq(2, client().lookup_schema("t-value", fetched).version)
    assert_eq(2, client().register_schema("other", Schema.from_dict(fetched.to_dict())))
    assert_eq(None, find("other", ruleSet={"domainRules": [RULE | {"disabled": True}]}))
    assert_eq(3, register("other", ruleSet={"domainRules": [RULE | {"disabled": True}]}))
    assert_eq(OWNER, contract_of("/schemas/ids/3")[0])
    assert_eq(42205, post("third/versions", id=2).json["error_code"])


def check_inheritance():
    assert_eq(STORED, post("t-value/versions", avro("Order", "bytes")).json["ruleSet"])
    assert_eq(3, find("t-value", avro("Order", "bytes")))
    write("t-value/4", TEXT + " ")
    assert_eq((OWNER, STORED), contract_of("/subjects/t-value/versions/4"))
    write("t-value/1", TEXT)
    cleared = register("other", ruleSet={})
    assert_eq((OWNER, None), contract_of(f"/schemas/ids/{cleared}"))

    for number, stated in enumerate(({"properties": {"confluent:version": "7"}}, None, None), 1):
        register("numbered", TEXT.replace("{", '{"doc":"%d",' % number, 1), metadata=stated)
        assert_eq({"properties": {"confluent:version": str(number)}},
                  contract_of("/subjects/numbered/versions/latest")[0])
    assert_eq(2, find("numbered", TEXT.replace("{", '{"doc":"2",', 1)))


def check_selection():
    for major, doc in ("1", "a"), ("1", "b"), ("2", "c"):
        register("majors", metadata={"properties": {"major": major, "doc": doc}})
    for wanted, version in ({"major": "1"}, 2), ({"major": "1", "doc": "a"}, 1):
        assert_eq(version, client().get_latest_with_metadata("majors", wanted).version)
    assert_eq(40403, web.get("/subjects/majors/metadata?key=major&value=3").json["error_code"])
    found = web.get("/subjects/numbered/metadata?key=confluent:version&value=2")
    assert_eq(2, found.json["version"])


def check_serializer():
    rules = RuleRegistry()
    rules.register_executor(Mask())
    conf = {"auto.register.schemas": False, "use.latest.version": True,
            "subject.name.strategy.type": "TOPIC"}
    serializer = AvroSerializer(client(), TEXT, conf=conf, rule_registry=rules)
    value = serializer({"f0": "4111"}, SerializationContext("t", MessageField.VALUE))
    assert_eq(b"\x08****", value[5:])


def write(name, text):
    with open(f"{MNT}/schemas/{name}", "w", encoding="utf-8") as f:
        f.write(text)


def read(name):
    with open(f"{MNT}/schemas/{name}", encoding="utf-8") as f:
        return f.read()


def check_files():
    os.mkdir(MNT + "/schemas/copy")
    write("copy/1", read("t-value/2.contract") + read("t-value/2"))
    assert_eq(2, web.get("/subjects/copy/versions/1").json["id"])
    assert_eq("", read("t-value/1.contract"))
    for bad in '{"ruleset":{}}', "[]", "{", "{}\ncontract {}":
        assert_errno("EBADMSG", write, "copy/2", f"contract {bad}\n{TEXT}")
    for bad in ({"metadata": []}, {"metadata": {"tags": {"a": [1]}}},
                {"ruleSet": {"domainRules": [{"mode": "WRITE_READ"}]}}):
        assert_eq(42201, post("copy/versions", **bad).json["error_code"], str(bad))
    assert_eq(413, post("copy/versions", ruleSet={"domainRules": [{}] * 5000}).status)


with Broker() as broker, Web() as web:
    check_identity()
    check_inheritance()
    check_selection()
    check_serializer()
    check_files()
    assert_eq(200, web.ask("DELETE", "/subjects/other").status)
    assert_eq(OWNER, contract_of("/schemas/ids/3")[0])
    listed = web.get("/schemas?deleted=true").json
with Broker(), Web() as web:
    assert_eq(listed, web.get("/schemas?deleted=true").json)
