#!/usr/bin/env python3
"""oracles.py CONVERT [ROOT...]: compares schema/ with protoc, Python's protobuf and fastavro.

CONVERT is the program built from convert.c. The .proto files below each ROOT are compared too.
"""
import base64
import datetime
import decimal
import difflib
import importlib
import io
import json
import os
import random
import re
import struct
import subprocess
import sys
import tempfile
import uuid
from pathlib import Path
from typing import Any

HERE = Path(__file__).parent
PREFIX = b"\0\0\0\0\1"
RANDOM = random.Random(1)
# protoc's errors for schemas that Confluent's registry and topicfs accept.
TOLERATED = "Option .* (unknown|already set)|option value|Option field|enum aliases|JSON camel"
# These come from oracles.txt, which the type checker does not see.
fastavro, descriptors, pools, factory, json_format, errors = map(importlib.import_module, (
    "fastavro", "google.protobuf.descriptor_pb2", "google.protobuf.descriptor_pool",
    "google.protobuf.message_factory", "google.protobuf.json_format", "google.protobuf.message"))
FIELD = descriptors.FieldDescriptorProto


class Rejected(Exception):
    pass


class Convert:
    def __init__(self, program: str) -> None:
        self.process = subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        text=True)

    def __call__(self, command: str, *arguments: str | bytes) -> bytes:
        assert self.process.stdin and self.process.stdout
        words = [(a.encode() if isinstance(a, str) else a).hex() for a in arguments]
        print(command, *words, file=self.process.stdin, flush=True)
        status, _, rest = self.process.stdout.readline().rstrip("\n").partition(" ")
        if status == "error":
            raise Rejected(rest)
        assert status == "ok", f"{command} crashed: {arguments!r}"
        return bytes.fromhex(rest)

    def accepts(self, command: str, *arguments: str | bytes) -> bool:
        try:
            self(command, *arguments)
        except Rejected:
            return False
        return True


def protoc(text: str, root: Path) -> list[Any]:
    """Returns the descriptors of a text's imports and then its own."""
    with tempfile.TemporaryDirectory() as place:
        Path(place, "default").write_text(text)
        done = subprocess.run(["protoc", f"-I{place}", f"-I{root}", f"-o{place}/out", "default",
                               "--include_imports"], capture_output=True, check=False)
        if done.returncode:
            raise Rejected(done.stderr.decode(errors="replace"))
        return list(descriptors.FileDescriptorSet.FromString(Path(place, "out").read_bytes()).file)


def references(files: list[Any]) -> list[str | bytes]:
    return [part for f in files[:-1] if not f.name.startswith("google/protobuf/")
            for part in (f.name, base64.b64encode(f.SerializeToString()))]


def pool_of(files: list[Any]) -> Any:
    pool = pools.DescriptorPool()
    for file in files:
        pool.Add(file)
    return pool


def comparable(files: list[Any], data: bytes) -> str:
    """Parses a descriptor with its custom options, and drops what does not carry meaning."""
    def clean(message: Any) -> None:
        for field, value in message.ListFields():
            if field.name == "json_name" and value == re.sub(
                    r"_+(.?)", lambda m: m[1].upper(), message.name):
                message.ClearField("json_name")
            elif field.name == "options" and not value.ByteSize():
                message.ClearField("options")
            elif field.message_type and field.is_repeated and field.name != "options":
                for item in value:
                    clean(item)

    kind = descriptors.FileDescriptorProto
    if any(f.name == "google/protobuf/descriptor.proto" for f in files):
        name = kind.DESCRIPTOR.full_name
        kind = factory.GetMessageClass(pool_of(files).FindMessageTypeByName(name))
    file = kind.FromString(data)
    clean(file)
    return str(json_format.MessageToJson(file, sort_keys=True))


def assert_same(ours: str, theirs: str) -> None:
    assert ours == theirs, "\n".join(difflib.unified_diff(ours.split("\n"), theirs.split("\n")))


def compare_schema(convert: Convert, text: str, root: Path, files: list[Any]) -> None:
    """Text and descriptor convert into each other as with protoc, and have one canonical form."""
    theirs = files[-1].SerializeToString()
    expected = comparable(files, theirs)
    convert("new", "any", text, *references(files))
    canonical = convert("canonical")
    assert_same(comparable(files, base64.b64decode(convert("descriptor"))), expected)
    convert("new", "any", base64.b64encode(theirs), *references(files))
    assert_same(convert("canonical").decode(), canonical.decode())
    convert("reads")
    again = protoc(convert("text").decode(), root)
    assert_same(comparable(files, again[-1].SerializeToString()), expected)


def compare_files(convert: Convert, root: Path) -> None:
    count = 0
    for path in sorted(root.rglob("*.proto")):
        compare_schema(convert, path.read_text(), root, protoc(path.read_text(), root))
        count += 1
    assert count
    print(f"{count} files below {root} compile as with protoc")


def compare_mutations(convert: Convert, name: str) -> None:
    """With one token changed, a schema is valid exactly if protoc says so."""
    text = re.sub(r"//.*|/\*.*?\*/", "", (HERE / name).read_text())
    known = references(protoc(text, HERE))
    tokens = re.findall(r"\"(?:\\.|[^\"])*\"|'\w*'|[\w.]+|\S", text)
    valid = 0
    for _ in range(400):
        changed, at = tokens.copy(), RANDOM.randrange(len(tokens))
        alike = [t for t in tokens if t[0].isdigit() == tokens[at][0].isdigit()
                 and t[0].isalpha() == tokens[at][0].isalpha()]
        changed[at] = RANDOM.choice(["", *RANDOM.choices(alike, k=5)])
        text = " ".join(changed)
        try:
            files = protoc(text, HERE)
        except Rejected as error:
            assert not convert.accepts("new", "protobuf", text, *known) or re.search(
                TOLERATED, str(error)), (changed[max(at - 4, 0):at + 4], error)
        else:
            compare_schema(convert, text, HERE, files)
            valid += 1
    print(f"{name}: mutations are judged as by protoc, {valid} of them as valid")


def random_scalar(field: Any) -> Any:
    name = FIELD.Type.Name(field.type)
    if field.enum_type:
        return RANDOM.choice(field.enum_type.values).number
    if name[-2:] in ("32", "64"):
        bits = int(name[-2:])
        low = 0 if name.startswith(("TYPE_U", "TYPE_F")) else -2 ** (bits - 1)
        return RANDOM.choice([0, 1, low, low + 2 ** bits - 1, low + RANDOM.getrandbits(bits)])
    return RANDOM.choice({
        "TYPE_BOOL": [False, True], "TYPE_STRING": ["", "a\"\n\0é😀", "x" * 200],
        "TYPE_BYTES": [b"", RANDOM.randbytes(RANDOM.randrange(6))],
    }.get(name, [0.0, 3.0, RANDOM.uniform(-1, 1) * 10 ** RANDOM.randint(-30, 30)]))


def fill(message: Any, depth: int) -> Any:
    if message.DESCRIPTOR.name == "Timestamp":
        message.FromNanoseconds(RANDOM.randint(-10 ** 19, 10 ** 20))
        return message
    if message.DESCRIPTOR.name == "Struct":
        message.update({"a": [None, 1.5, "x", {"b": True}, []], "c": {}})
        return message
    for field in message.DESCRIPTOR.fields:
        if not field.is_required and (RANDOM.random() < 0.5 or field.message_type and depth > 2):
            continue
        value = getattr(message, field.name)
        if field.message_type and field.message_type.GetOptions().map_entry:
            key, item = field.message_type.fields
            if item.message_type:
                fill(value[random_scalar(key)], depth + 1)
            else:
                value[random_scalar(key)] = random_scalar(item)
        elif field.is_repeated and field.message_type:
            fill(value.add(), depth + 1)
        elif field.is_repeated:
            value.extend(random_scalar(field) for _ in range(RANDOM.choice([1, 3, 40])))
        elif field.message_type:
            value.SetInParent()
            fill(value, depth + 1)
        else:
            setattr(message, field.name, random_scalar(field))
    return message


def compare_messages(convert: Convert) -> None:
    text = (HERE / "all3.proto").read_text()
    files = protoc(text, HERE)
    kind = factory.GetMessageClass(pool_of(files).FindMessageTypeByName("test.three.Three"))
    convert("new", "protobuf", text, *references(files))
    for _ in range(1000):
        # Two messages in a row are merged.
        data = b"".join(fill(kind(), 0).SerializeToString() for _ in range(RANDOM.randint(1, 2)))
        message = kind.FromString(data)
        convert("packed", PREFIX + b"\0" + data)
        plain = convert("decode", PREFIX + b"\0" + data)
        assert json_format.ParseDict(json.loads(plain), kind()) == message, plain
        for source in json.dumps(json.loads(plain)), json_format.MessageToJson(message):
            packed = convert("encode", source)
            assert packed[:6] == PREFIX + b"\0" and kind.FromString(packed[6:]) == message, source
            assert len(packed) - 6 == message.ByteSize(), source
        cut = data[:RANDOM.randint(0, len(data))]
        try:
            is_valid = kind.FromString(cut).IsInitialized()
        except errors.DecodeError:
            is_valid = False
        for command in "packed", "decode":
            assert convert.accepts(command, PREFIX + b"\0" + cut) == is_valid, cut
    print("1000 Protobuf messages convert as in Python")


def compare_builtins(convert: Convert) -> None:
    source = (HERE / "../../lib/schema/proto/proto_builtin.c").read_text()
    count = 0
    for name, body in re.findall(r'\{ "(google/\S+)\.proto", (.*?) \},\n', source, re.S):
        text = "".join(re.findall(r'"(.*?)"', body))
        if not body.startswith('"'):
            text = f"syntax='proto3'; package {os.path.dirname(name).replace('/', '.')}; {text}"
        convert("new", "protobuf", f'import "{name}.proto";')
        files = protoc(text, HERE)
        ours = pool_of(files).FindFileByName("default")
        theirs = importlib.import_module(name.replace("/", ".") + "_pb2").DESCRIPTOR
        for message in ours.message_types_by_name.values():
            for field in message.fields:
                other = theirs.message_types_by_name[message.name].fields_by_name[field.name]
                assert (field.number, field.type, field.is_repeated) == (
                    other.number, other.type, other.is_repeated), field.full_name
                count += 1
    assert count > 200
    print(f"{count} fields of the standard imports match Google's")


def compare_avro(convert: Convert) -> None:
    """Each field has a type, a random value, and the way to read that value from plain JSON."""
    def logical(kind: str, name: str, /, **more: Any) -> dict[str, Any]:
        return {"type": kind, "logicalType": name, **more}

    def moment() -> datetime.datetime:
        return datetime.datetime(1, 1, 2, tzinfo=datetime.UTC) + datetime.timedelta(
            microseconds=RANDOM.randrange(315 * 10 ** 15))

    def money() -> decimal.Decimal:
        return decimal.Decimal(f"{RANDOM.randint(-10 ** 27, 10 ** 27) >> RANDOM.randrange(90)}e-4")

    fields: list[tuple[Any, Any, Any]] = [
        ("long", lambda: RANDOM.getrandbits(64) - 2 ** 63, int),
        ("double", lambda: RANDOM.random() * 10.0 ** RANDOM.randint(-20, 25), float),
        ("float", lambda: RANDOM.getrandbits(24) / 1024,
         lambda v: struct.unpack("f", struct.pack("f", v))[0]),
        ("bytes", lambda: RANDOM.randbytes(5), base64.b64decode),
        (["null", "long", "string", {"type": "map", "values": "boolean"}],
         lambda: RANDOM.choice([None, 7, "7", {"é": True}]), lambda v: v),
        (logical("bytes", "decimal", precision=28, scale=4), money, decimal.Decimal),
        (logical("fixed", "decimal", name="M", size=12, precision=28, scale=4), money,
         decimal.Decimal),
        (logical("long", "timestamp-micros"), moment, datetime.datetime.fromisoformat),
        (logical("int", "date"), lambda: moment().date(), datetime.date.fromisoformat),
        (logical("long", "time-micros"), lambda: moment().time(), datetime.time.fromisoformat),
        (logical("string", "uuid"), lambda: uuid.UUID(int=RANDOM.getrandbits(128)), uuid.UUID)]
    schema = {"type": "record", "name": "R",
              "fields": [{"name": f"f{i}", "type": f[0]} for i, f in enumerate(fields)]}
    convert("new", "avro", json.dumps(schema))
    for _ in range(3000):
        record, data = {f"f{i}": f[1]() for i, f in enumerate(fields)}, io.BytesIO()
        fastavro.schemaless_writer(data, schema, record)
        plain = convert("decode", PREFIX + data.getvalue())
        values = json.loads(plain, parse_float=decimal.Decimal)
        assert {k: f[2](v) for f, (k, v) in zip(fields, values.items())} == record, plain
        again = io.BytesIO(convert("encode", plain)[5:])
        assert fastavro.schemaless_reader(again, schema) == record, plain
    print("3000 Avro records convert as in fastavro")


def main() -> None:
    convert = Convert(sys.argv[1])
    for root in [HERE, *map(Path, sys.argv[2:])]:
        compare_files(convert, root)
    compare_builtins(convert)
    compare_messages(convert)
    compare_avro(convert)
    for name in "all2.proto", "all3.proto":
        compare_mutations(convert, name)


if __name__ == "__main__":
    main()
