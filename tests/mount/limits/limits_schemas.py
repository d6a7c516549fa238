#!/usr/bin/env python3
# flags: slow timeout=180
# The limits on schemas hold on three brokers, and what they admit survives failovers.
from limits import *

PROTO = 'syntax = "proto3";\n'


def titled(size: int, tag: object = "") -> str:
    return '{"title":"' + str(tag).ljust(size - 12, "x") + '"}'


def referring(subjects) -> str:
    return "".join(f"reference subject={s} version=1 name={s}\n" for s in subjects) + "{}"


def limit(rig: Rig, name: str, most: int, make, error: str = "EBADMSG", regex: str = ""):
    """Registers make(most) as `name`, and returns a check that it is still there."""
    rig.limit(most, lambda n: register(rig.node, name, make(n)), error, regex)
    path = "schemas/" + name.split(".")[0]
    text = rig.node.read(path)
    return lambda node: assert_eq(text, node.read(path), name)


def use(rig: Rig, name: str, schema_text) -> str:
    """Creates a topic with this schema."""
    register(rig.node, name, schema_text)
    subject = name.split("/")[0]
    rig.create(subject, f"schema={subject}")
    return subject


def is_decoded(rig: Rig, subject: str, payload: bytes) -> bool:
    """The value goes to a topic without a schema, because validation has its own limits."""
    listed = rig.node.read("cluster/schemas").decode()
    schema_id = re.search(rf"id=(\d+) subject={subject} ", listed)
    if not os.path.exists(rig.node.path("topics/values")):
        rig.create("values")
    rig.node.append("topics/values/0.msg", pack("bi", 0, int(schema_id[1])) + payload)
    return b'"value_base64":""' in rig.node.read("topics/values/0@-1..jsonl")


@probe("Metadata and rules of one schema")
def contracts(rig):
    def make(size):
        return 'contract {"metadata":{"properties":{"a":"' + "x" * size + '"}}}\n{}'

    rig.rejects("EMSGSIZE", "limited", register, rig.node, "ruled/1.json", make(128 * KIB))
    register(rig.node, "ruled/1.json", make(127 * KIB))
    return lambda node: assert_eq(1, node.read("schemas/ruled/1.contract").count(b"x" * 127 * KIB))


@probe("Version number", "Imported schema ID")
def numbers(rig):
    rig.limit(65535, lambda n: register(rig.node, f"last/{n}.json", "{}"), "EINVAL")
    rig.limit(2000000000, lambda n: register(rig.node, f"id/1@{n}.json", titled(20)), "EINVAL")
    register(rig.node, "next/1.json", titled(21))
    return lambda node: [assert_eq(1, node.read("cluster/schemas").count(text))
                         for text in (b"version=65535", b"id=2000000000 ", b"id=2000000001 ")]


@probe("One schema")
def size(rig):
    return limit(rig, "large/1.json", 512 * KIB, titled, "EMSGSIZE")


@probe("References of one schema", "Direct and indirect references of one schema")
def references(rig):
    for i in range(199):
        register(rig.node, f"r{i}/1.json", titled(30, i))
    for i in range(4):
        register(rig.node, f"half{i}/1.json", titled(512 * KIB, i))
    direct = limit(rig, "direct/1.json", 100, lambda n: referring(f"r{i}" for i in range(n)),
                   regex="100 references")
    register(rig.node, "more/1.json", referring(f"r{i}" for i in range(100, 197)))
    limit(rig, "reach/1.json", 200, regex="200",
          make=lambda n: referring(["direct", "more", "r197", "r198"][:n - 197]))
    limit(rig, "bytes/1.json", 4, regex="2097152",
          make=lambda n: referring(["half0", "half1", "half2", "half3", "r0"][:n]))
    return direct


@probe("Name of a reference")
def reference_name(rig):
    register(rig.node, "target/1.json", "{}")
    return limit(rig, "named/1.json", 255,
                 lambda n: f"reference subject=target version=1 name={'n' * n}\n{{}}")


@probe("Subschemas in a JSON Schema, with its references")
def subschemas(rig):
    return limit(rig, "parts/1.json", 50000, lambda n: {"allOf": [{}] * (n - 1)}, regex="50000")


@probe("Definitions in a Protobuf schema, with its imports")
def definitions(rig):
    def enums(package, cnt):
        """Each enum and each value is a definition."""
        names = (f"{chr(65 + i % 26)}{i // 26:x}" for i in range(cnt - 1))
        return f"package {package};enum E_{{{''.join(f'{n}={i};' for i, n in enumerate(names))}}}"

    for package in "ab":
        register(rig.node, f"{package}/1.proto", PROTO + enums(package, 40000))
    head = "".join(f"reference subject={p} version=1 name={p}\n" for p in "ab")
    head += PROTO + 'import "a";import "b";'
    rig.rejects("EBADMSG", "100000", register, rig.node, "c/1.proto", head + enums("c", 20001))
    register(rig.node, "c/1.proto", head + enums("c", 19990))  # Files and imports also count.
    return lambda node: node.read("schemas/c/1.descriptor")


@probe("Nesting of Protobuf message definitions")
def nested_definitions(rig):
    return limit(rig, "nested/1.proto", 32, lambda n: PROTO + "message M {" * n + "}" * n)


@probe("Full name of a Protobuf definition")
def full_name(rig):
    return limit(rig, "name/1.proto", 512,
                 lambda n: PROTO + f"package p; message {'M' * (n - 2)} {{}}")


@probe("Nesting of a decoded value", "Size of a decoded value")
def decoding(rig):
    def messages(cnt):
        data = b""
        for _ in range(cnt - 1):
            data = b"\n" + unsigned(len(data)) + data
        return b"\0" + data

    def unsigned(n):
        return bytes([n]) if n < 128 else bytes([n & 127 | 128, n >> 7])

    register(rig.node, "list/1.avro",
             {"type": "record", "name": "L", "fields": [{"name": "l", "type": ["null", "L"]}]})
    register(rig.node, "chain/1.proto", PROTO + "message M { M m = 1; }")
    register(rig.node, "symbols/1.avro",
             {"type": "array", "items": {"type": "enum", "name": "E", "symbols": ["s" * 997]}})
    for subject, fits, too_many, make in (
            ("list", 120, 121, lambda n: b"\2" * (n - 1) + b"\0"), ("chain", 100, 101, messages),
            ("symbols", 88, 95, lambda n: varint(n) + bytes(n + 1))):
        assert_eq((True, False), tuple(is_decoded(rig, subject, make(n)) for n in (fits, too_many)),
                  subject)


@probe("Validation of one value", "Validation of one write")
def validation(rig):
    """Each element of a value is checked against 1,000 subschemas."""
    def write(element_cnt, value_cnt):
        rig.node.append("topics/costly/0", lines_of([json.dumps([0] * element_cnt)] * value_cnt))

    use(rig, "costly/1.json", {"items": {"allOf": [{"minimum": -i} for i in range(1000)]}})
    write(10, 10)
    rig.rejects("EBADMSG", "too long", write, 10000, 1)
    rig.rejects("EBADMSG", "", write, 10, 30000)
    return has_records("costly", 10)


run_probes()
