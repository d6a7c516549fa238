#!/usr/bin/env python3
# flags: thin
# A value that is not valid against its topic's schema fails with EBADMSG, in every format. Nothing
# of that write is stored, and `errors` gives the location. If a buffered writer resends the data,
# everything except the invalid value is stored.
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

    # An invalid value fails its transaction.
    paid = "../transactions/pay"
    os.mkdir(topic(paid))
    with opened(topic(paid + "/control"), os.O_RDWR) as control:
        os.write(control, b"begin")
        for name in ("0", "all", "by-key/k"):
            refused(f"{paid}/topics/t/{name}", GOOD + b"\n" + BAD + b"\n")
        assert_errno("ECANCELED", os.write, control, b"commit")
        for command in (b"abort", b"begin"):
            os.write(control, command)
        append(f"{paid}/topics/t/0", GOOD)
        os.write(control, b"commit")
        assert_eq(8, len(read("t/all.json").splitlines()))
        # If a last line without a newline is invalid, only close() returns the error, and shells
        # ignore that. The commit therefore fails, and so does a second attempt.
        os.write(control, b"begin")
        run(f"printf x >> {paid}/topics/t/0")
        # The error of a last close names no process, whichever pid the kernel sends with RELEASE.
        wait_until(lambda: errors_lines(r" EBADMSG .* pid=0 tid=0 .*topics/t/0: "))
        for _ in range(2):
            assert_errno("ECANCELED", os.write, control, b"commit")
            assert_errors_line(r" ECANCELED .*control: .* failed with EBADMSG")
        for command in (b"abort", b"begin", b"commit"):
            os.write(control, command)
    assert_eq(8, len(read("t/all.json").splitlines()))

    # A line in two writes is validated as a whole. A resent buffer loses only its invalid line.
    fd = os.open(topic("t/1"), os.O_WRONLY | os.O_APPEND)
    os.write(fd, GOOD[:9])
    os.write(fd, GOOD[9:] + b"\n")
    again = GOOD + b"\n" + BAD + b"\n"
    assert_errno("EBADMSG", os.write, fd, again)
    stored_before = len(read("t/1").splitlines())
    os.write(fd, again + GOOD + b"\n")
    assert_eq(stored_before + 2, len(read("t/1").splitlines()))
    assert_errno("EBADMSG", os.fsync, fd)
    os.fsync(fd)
    os.write(fd, BAD)
    assert_errno("EBADMSG", os.fsync, fd)
    assert_errno("EBADMSG", os.close, fd)

    # The newest version applies unless the value names one, as Kafka serializers do.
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

    # The validation cost is limited per write, across all of its values. The next write starts with
    # a new budget.
    register("costly", 1, {"allOf": [{"$ref": "#/$defs/many"}] * 3, "$defs": {
        "one": {"type": "integer"}, "many": {"allOf": [{"$ref": "#/$defs/one"}] * 3000}}})
    make_topic("c", 1, "schema=costly")
    append("c/0", b"1\n" * 50)
    assert_errno("EBADMSG", append, "c/0", b"1\n" * 5000)
    assert_errors_line(r" EBADMSG .*topics/c/0: .*would take too long \(schemas/costly/1\)")
    append("c/0", b"1\n")
    # Lines that exceed the budget are not marked invalid, so a retry does not skip them.
    with opened(topic("c/producers/x"), os.O_WRONLY) as fd:
        assert_errno("EBADMSG", os.write, fd, b"x\n" + b"1\n" * 5000)
        assert_errors_line(r" EBADMSG .*producers/x: .*; bad lines: 1, the first at byte 0; ")
    assert_eq(51, len(read("c/0").splitlines()))

    # Schemas are still enforced after a kill.
    broker.kill()
    broker.start()
    refused("t/0", b'{"item":"chair"}\n')
    assert_eq(["1", "2"], sorted(os.listdir(f"{MNT}/schemas/order")))
    configure("t", "schema=")
    append("t/0", b"anything\n")
