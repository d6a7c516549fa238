#!/usr/bin/env python3
# flags: follower remote thin
# A group's files accept typed or saved text with a byte-order mark, CRLF and blank lines, and
# errors name the cause. A member waits for a topic that does not exist, and `errors` reports that.
from t import *

BOM = "\ufeff"


def refuse(name, file, what, sentence):
    with opened(group("g/" + file), os.O_RDWR) as fd:
        assert_errno(name, os.write, fd, what.encode())
    assert_errors_line(rf" {name} .*groups/g/{file}: .*{sentence}")


with Broker():
    make_topic("orders", 2)
    for i in range(2):
        append(f"orders/{i}", b"0\n1\n2\n3\n")
    make_group("g")
    put("g/commit", BOM + "orders 0 1 note\r\n\r\n\norders 1 2\r\n")
    assert_eq(["1 note\n", "2\n"], [get(f"g/offsets/orders/{i}") for i in range(2)])
    put("g/offsets/orders/0", BOM + "\r\n2 saved\r\n\r\n")
    assert_eq("2 saved\n", get("g/offsets/orders/0"))
    put("g/reject", BOM + "\r\norders 0 2 no such customer\r\n\r\n")
    assert_eq("no such customer", records("g.dlq/all.json")[0]["headers"]["dlq.reason"])
    with opened(group("g/join"), os.O_RDWR) as fd:
        os.write(fd, (BOM + "topics=orders\r\n\r\n").encode())
        assert_eq([{"orders": [0, 1]}], list(shares("g").values()))
        os.write(fd, (BOM + "\r\n").encode())

    # Positions, including times in the formats that `date` and people write.
    for what in ("orders earliest", "orders 0 2026-02-02T10:30:00Z",
                 "orders 0 2026-02-02 10:30:00Z", "orders 2026-02-02 10:30:00+01:00",
                 "orders 2026-02-02T10:30:00+0100", "orders 2026-02-02T10:30:00,123456789+01:00"):
        put("g/seek", "orders latest")
        put("g/seek", f"{BOM}\r\n{what}\r\n\r\n")
        assert_eq(0, committed("g", "orders"), what)
    for what in ("2026-02-02T10:30:00", "2026-02-02 10:30:00", "2026-02-02", "yesterday"):
        for partition in "", "1 ":
            refuse("EINVAL", "seek", f"orders {partition}{what}",
                   f'invalid position "{what}"; .* a time with its zone .2026-02-02T10:30:00Z')

    for what in "t1770028200", "t1770028200123456":
        refuse("EINVAL", "seek", f"orders {what}", "invalid position .* milliseconds since 1970")

    # Names that do not exist yet.
    for file in ("commit", "seek", "reject"):
        refuse("ENOENT", file, "ordres 0 1", r'ordres .did you mean "orders"')
    with opened(group("g/topics/ordres"), os.O_RDONLY) as fd, Child(os.read, fd, 10) as child:
        assert_errors_line(r" ENOENT .*groups/g/topics/ordres: .*not exist yet .*\"orders\"")
        wait_until(child.is_waiting)
        make_topic("ordres")
        append("ordres/0", b"late\n")
        assert_eq(b"late\n", child.result())
    with opened(group("g/join"), os.O_RDWR) as fd:
        os.write(fd, b"topics=orders,odrers")
    assert_errors_line(r" ENOENT .*groups/g/join: the topic odrers does not exist yet")
    lines = len(errors_lines())
    with opened(group("g/topics/orders"), os.O_RDONLY):
        assert_eq(lines, len(errors_lines()))
