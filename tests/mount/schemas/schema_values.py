#!/usr/bin/env python3
# A value that does not fit its topic's schema is EBADMSG, whatever way it comes; nothing of its
# write is stored, and errors has the place. What a buffered writer repeats is stored without it.
import json
import struct

from t import *

ORDER = {"type": "object", "required": ["item", "n"], "additionalProperties": False,
         "properties": {"item": {"type": "string", "maxLength": 10},
                        "n": {"type": "integer", "minimum": 1}}}
AVRO = {"type": "record", "name": "Order",
        "fields": [{"name": "item", "type": "string"}, {"name": "n", "type": "int"}]}
GOOD, BAD = b'{"item":"chair","n":2}', b'{"item":"chair","n":0}'


def register(subject, version, schema):
    os.makedirs(f"{MNT}/schemas/{subject}", exist_ok=True)
    with open(f"{MNT}/schemas/{subject}/{version}", "w") as f:
        json.dump(schema, f)


def packed(number, data):
    return b"\0" + struct.pack(">I", number) + data


def number_of(subject, version):
    for line in get_text("cluster/schemas"):
        if f" subject={subject} version={version} " in line:
            return int(line.split()[0][3:])
    raise AssertionError(f"{subject} has no version {version}")


def get_text(name):
    with open(f"{MNT}/{name}") as f:
        return f.read().splitlines()


def refused(name, data):
    before = read("t/all.json")
    assert_errno("EBADMSG", append, name, data)
    assert_eq(before, read("t/all.json"))


with Broker() as broker:
    register("order", 1, ORDER)
    make_topic("t", 2, "schema=order")
    make_topic("free")

    refused("t/0", BAD + b"\n")
    assert_errors_line(r" EBADMSG .*topics/t/0: line 1 .*value/n: 0 is less than the minimum 1 "
                       r"\(schemas/order/1\)")
    refused("t/0", GOOD + b"\n" + BAD + b"\n" + GOOD + b"\n")
    assert_errors_line(r" EBADMSG .*topics/t/0: line 2 .*value/n")
    refused("t/0", b"hello\n")
    refused("t/all", b"\n")
    refused("t/by-key/k", BAD + b"\n")
    refused("t/all.json", b'{"key":"a","value":%s}\n{"key":"b","value":%s}\n' % (GOOD, BAD))
    refused("t/0.msg", BAD)
    refused("t/producers/p", BAD + b"\n")
    append("free/0.json", b'{"value":%s}\n' % BAD)
    with open(topic("free/0.batch"), "rb") as f:
        refused("t/0.batch", f.read())

    for name in ("t/0", "t/all", "t/by-key/k", "t/producers/p"):
        append(name, GOOD + b"\n")
    append("t/0.msg", b' {"n": 2.0,\n"item": ""}')
    append("t/all.json", b'{"key":"k","value":%s}\n{"key":"k","value":null}\n' % GOOD)
    assert_eq(7, len(read("t/all.json").splitlines()))

    # What does not fit is no part of a transaction, which goes on without it.
    paid = "../transactions/pay"
    os.mkdir(topic(paid))
    with opened(topic(paid + "/control"), os.O_RDWR) as control:
        os.write(control, b"begin")
        for name in ("0", "all", "by-key/k"):
            refused(f"{paid}/topics/t/{name}", GOOD + b"\n" + BAD + b"\n")
        append(f"{paid}/topics/t/0", GOOD)
        os.write(control, b"commit")
        assert_eq(8, len(read("t/all.json").splitlines()))
        # Of a last line without newline only the close tells, to which a shell does not listen. So
        # commit is refused, also a second time.
        os.write(control, b"begin")
        run(f"printf x >> {paid}/topics/t/0")
        # The error of a last close names no process, whichever pid the kernel sends with RELEASE.
        wait_until(lambda: errors_lines(r" EBADMSG .* pid=0 tid=0 .*topics/t/0: "))
        for _ in range(2):
            assert_errno("EBADMSG", os.write, control, b"commit")
            assert_errors_line(r" EBADMSG .*control: .* when its file was closed")
        for command in (b"abort", b"begin", b"commit"):
            os.write(control, command)
    assert_eq(8, len(read("t/all.json").splitlines()))

    # The rest of a line counts with its begin; a buffer that comes again loses its bad line alone.
    fd = os.open(topic("t/1"), os.O_WRONLY)
    os.write(fd, GOOD[:9])
    os.write(fd, GOOD[9:] + b"\n")
    again = GOOD + b"\n" + BAD + b"\n"
    assert_errno("EBADMSG", os.write, fd, again)
    stored_before = len(read("t/1").splitlines())
    os.write(fd, again + GOOD + b"\n")
    assert_eq(stored_before + 2, len(read("t/1").splitlines()))
    os.write(fd, BAD)
    assert_errno("EBADMSG", os.fsync, fd)
    assert_errno("EBADMSG", os.close, fd)

    # The newest version counts for what does not say its own; serializers of Kafka's clients do.
    wider = json.loads(json.dumps(ORDER))
    del wider["properties"]["n"]["minimum"]
    register("order", 2, wider)
    append("t/0", BAD + b"\n")
    refused("t/0.msg", packed(number_of("order", 1), BAD))
    append("t/0.msg", packed(number_of("order", 2), BAD))
    refused("t/0.msg", packed(999, GOOD))
    assert_errors_line(r"schemas/order has no version with id 999")

    register("avro", 1, AVRO)
    configure("t", "schema=avro")
    append("t/0", GOOD + b"\n")
    refused("t/0", b'{"item":"chair"}\n')
    append("t/0.msg", packed(number_of("avro", 1), b"\x0achair\x04"))
    refused("t/0.msg", packed(number_of("avro", 1), b"\x0achair"))

    # What takes long has a bound for all values of a write together; the next one begins anew.
    register("costly", 1, {"allOf": [{"$ref": "#/$defs/many"}] * 3, "$defs": {
        "one": {"type": "integer"}, "many": {"allOf": [{"$ref": "#/$defs/one"}] * 3000}}})
    make_topic("c", 1, "schema=costly")
    append("c/0", b"1\n" * 50)
    assert_errno("EBADMSG", append, "c/0", b"1\n" * 5000)
    assert_errors_line(r" EBADMSG .*topics/c/0: .*would take too long \(schemas/costly/1\)")
    append("c/0", b"1\n")
    # Lines for which nothing is left are not bad, and none is passed over when it comes again.
    with opened(topic("c/producers/x"), os.O_WRONLY) as fd:
        assert_errno("EBADMSG", os.write, fd, b"x\n" + b"1\n" * 5000)
        assert_errors_line(r" EBADMSG .*producers/x: .*; bad lines: 1, the first at byte 0; ")
    assert_eq(51, len(read("c/0").splitlines()))

    # All that holds behind a kill, too.
    broker.kill()
    broker.start()
    refused("t/0", b'{"item":"chair"}\n')
    assert_eq(["1", "2"], sorted(os.listdir(f"{MNT}/schemas/order")))
    configure("t", "schema=")
    append("t/0", b"anything\n")
