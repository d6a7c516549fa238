#!/usr/bin/env python3
# flags: follower remote thin
# The jsonl format decodes keys and values, gives each field one type, and accepts its own output.
from base64 import b64encode

from t import *

ORDER = (b'{"type":"record","name":"Order","fields":[{"name":"customer","type":"string"},'
         b'{"name":"amount","type":["null","long"]}]}')
ANNA = b"\x08anna\x02\x06"  # binary Avro
EMPTY = {"key": None, "key_json": {}, "key_base64": "", "value": None, "value_text": "",
         "value_base64": "", "headers": {}, "headers_text": ""}


def b64(data):
    return b64encode(data).decode()


def packed(schema_id, body):
    return b"\0" + schema_id.to_bytes(4, "big") + body


def register(subject, text):
    os.mkdir(f"{MNT}/schemas/{subject}")
    with open(f"{MNT}/schemas/{subject}/1.avro", "wb") as f:
        f.write(text)


def produce(name, **fields):
    append(name, json.dumps(fields).encode() + b"\n")


def content(name):
    return [{k: v for k, v in r.items() if k not in ("topic", "offset")} for r in records(name)]


def assert_last(name, **wanted):
    row, = records(f"{name}/0@-1..jsonl")
    assert_eq(["topic", "partition", "offset", "timestamp", *EMPTY], list(row))
    assert_eq(EMPTY | wanted, {k: row[k] for k in EMPTY})


def check_value(data, name="t", /, **wanted):
    produce(f"{name}/0.json", value_base64=b64(data))
    assert_last(name, **wanted)


def check_plain_records():
    make_topic("t")
    check_value(b'{"n": 1.50, "s": "\\ud83d\\ude00"}', value={"n": 1.5, "s": "\U0001f600"})
    assert b'"value":{"n": 1.50, ' in read("t/0.jsonl")
    deep = b'{"a":' * 127 + b"1" + b"}" * 127
    check_value(deep, value=json.loads(deep))
    many = b",".join(b'"f%d":1' % i for i in range(100))
    check_value(b"{%s}" % many, value=json.loads(b"{%s}" % many))
    for text in (b"", b"hello\nworld", b"17", b"null", b'"a"', b"[{}]", b'{"a":1', b'{"a":01}',
                 b'{"a":1}{}', b'{"a":"\\ud83d"}', b'{"a":1,"a":2}', b'{"b":{"a":1,"\\u0061":2}}',
                 b'{%s,"f7":2}' % many, b'{"a":%s}' % deep, b'{"a":"\t"}', b'{"a":NaN}'):
        check_value(text, value_text=text.decode())
    for data in (b'{"a":"\xff"}', b"\xc0\xaf", packed(99, b"text")):
        check_value(data, value_base64=b64(data))
    produce("t/0.json", key="anna", value=None, headers={"h": "1"})
    assert_last("t", key="anna", value_text=None, value_base64=None, headers={"h": "1"})
    produce("t/0.json", key='{"id": 7}', value="v")
    assert_last("t", key='{"id": 7}', key_json={"id": 7}, value_text="v")
    produce("t/0.json", key="", value="v")
    assert_last("t", key="", value_text="v")
    headers = [{"name": "a", "value": "1"}, {"name": "b", "value_base64": "/w=="}]
    produce("t/0.json", key_base64="/w==", value="v", headers=headers)
    assert_last("t", key_base64="/w==", value_text="v", headers={"a": "1"},
                headers_text=json.dumps(headers, separators=(",", ":")))
    make_topic("copy")
    append("copy/all.jsonl", read("t/all.jsonl"))
    assert_eq(content("t/0.json"), content("copy/0.json"))
    check_value(b'\xef\xbb\xbf{\r\n  "a": [\n1\n]\n}\r\n', value={"a": [1]})


def check_input():
    for name in ("t/all.json", "t/all.jsonl"):
        produce(name, value="a", key=17, partition=None, timestamp=None, headers=None)
        assert_last("t", key="17", value_text="a")
    produce("t/0.jsonl", key={"id": 1}, value_text="a")
    assert_last("t", key='{"id": 1}', key_json={"id": 1}, value_text="a")
    assert_errno("EINVAL", lambda: produce("t/0.json", value_text="a"))
    assert_errno("EINVAL", lambda: produce("t/0.jsonl", value={}, value_text="a"))
    assert_errors_line("only one of value, value_text and value_base64")
    assert_errno("EINVAL", lambda: produce("t/0.jsonl", value=1, headers_text='[],"key":"k"'))
    assert_errors_line("headers_text is not a JSON array of headers")


def check_schemas():
    register("order", ORDER)
    register("name", b'"string"')
    register("count", b'"long"')
    make_topic("avro", 1, "schema=order")
    anna = {"customer": "anna", "amount": 3}
    produce("avro/0.jsonl", key_base64=b64(packed(2, b"\x02k")), value=anna)
    assert_eq(packed(1, ANNA) + b"\n", read("avro/0"))
    assert_last("avro", key="k", key_base64=b64(packed(2, b"\x02k")), value=anna)
    assert_errno("EBADMSG", lambda: produce("avro/0.jsonl", value={"customer": 1, "amount": 3}))
    assert_errors_line("customer.*schemas/order/1")
    produce("avro/0.jsonl", key="k", value=None)
    append("avro/0.jsonl", read("avro/0.jsonl") + read("avro/0.json"))
    assert_eq(content("avro/0@0..2.json") * 2, content("avro/0@2..json"))
    for subject, value, data in (("name", "12", packed(2, b"\x0412")),
                                 ("count", 12, packed(3, b"\x18"))):
        make_topic(subject, 1, f"schema={subject}")
        produce(f"{subject}/0.jsonl", value=value)
        assert_last(subject, value_text="12")
        append(f"{subject}/0.jsonl", read(f"{subject}/0.jsonl"))
        assert_eq((data + b"\n") * 2, read(f"{subject}/0"))
    check_value(packed(1, ANNA[:-1]), value_base64=b64(packed(1, ANNA[:-1])))
    check_value(packed(1, ANNA), value=anna)
    return anna


def as_user(groups, call):
    def switch():
        os.setgroups(groups)
        os.setgid(1234)
        os.setuid(1234)
        return call()
    with Child(switch) as child:
        return child.result()


def check_permissions(anna):
    def last_value():
        fd = os.open("t/0@-1..jsonl", os.O_RDONLY, dir_fd=topics)
        return json.loads(os.read(fd, 999))["value"]

    with opened(f"{MNT}/topics", os.O_RDONLY) as topics:
        assert_eq(anna, as_user([], last_value))
        os.chown(f"{MNT}/schemas/order", 0, 77)
        os.chmod(f"{MNT}/schemas/order", 0o750)
        assert_eq(None, as_user([], last_value))
        assert_eq(anna, as_user([77], last_value))
        os.rmdir(topic("avro"))
        append("../cluster/control", b"purge all\n")
        os.unlink(f"{MNT}/schemas/order/1")
        assert_eq([None, anna], [as_user(groups, last_value) for groups in ([], [77])])
    with open(f"{MNT}/schemas/@deleted") as f:
        os.unlink(f"{MNT}/schemas/@{f.read().split('serial=')[1].strip()}")
    assert_last("t", value_base64=b64(packed(1, ANNA)))


def check_streams():
    make_group("g", "auto.offset.reset=earliest")
    for path, wanted in ((topic("name/all@earliest.jsonl"), read("name/0.jsonl")),
                         (group("g/topics/name.jsonl"), read("name/0.jsonl"))):
        with opened(path, os.O_RDONLY) as fd:
            assert_eq(wanted, os.read(fd, 9999))


with Broker():
    check_plain_records()
    check_input()
    order = check_schemas()
    check_streams()
    if os.getuid() == 0 and not IS_THIN:
        check_permissions(order)
