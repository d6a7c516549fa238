#!/usr/bin/env python3
# flags: follower remote thin
# A copy to a resumable producer succeeds only if the topic has every line of the file.
from t import *

INPUT = CASE_DIR + "/input"
ROWS = b"".join(b'{"value":"row %d %090d"}\n' % (i, 0) for i in range(25000))


def copy(name, data, between=lambda: None):
    with opened(topic("t/producers/" + name), os.O_WRONLY | os.O_TRUNC) as fd:
        for pos in range(0, len(data), 1 << 17):
            os.write(fd, data[pos:pos + (1 << 17)])
        between()


def reload():
    append("../cluster/control", b"reload\n")
    os.statvfs(MNT)


def check_last_line(name, data):
    path = topic("t/producers/" + name)
    with open(INPUT, "wb") as file:
        file.write(data)
    assert run("cp", INPUT, path, status=None)[0]
    assert_errors_line(f"producers/{name}: .*copy it again.* echo . cat FILE - > PRODUCER")
    assert_errno("EINVAL", copy, name, data, (lambda: None) if IS_THIN else reload)
    assert_eq(len(data), os.stat(path).st_size)
    assert read("t/0").endswith(b"a\n")
    for _ in range(2):
        run(f"echo | cat '{INPUT}' - > '{path}'")
        assert read("t/0").endswith(b"a\nb\n")


def check_changes(name):
    for changed in b"row 22222", b"row 1", b"row 111111111":
        data = ROWS.replace(b"row 11111", changed)
        assert_errno("EINVAL", copy, name, data)
        assert_errno("EINVAL", copy, name, data + ROWS[:1000])
    copy(name, ROWS)
    assert_eq(len(ROWS), os.stat(topic("t/producers/" + name)).st_size)


with Broker() as broker:
    make_topic("t")
    check_last_line("a", b"a\nb")
    check_last_line("a.json", b'{"value":"a"}\r\n{"value":"b"}')
    # A shipper may stop anywhere.
    for flags, data in (os.O_APPEND, b"c"), (0, b"cd"):
        with opened(topic("t/producers/shipper"), os.O_WRONLY | flags) as fd:
            os.write(fd, data)
    for each in "b", "b.json":
        copy(each, ROWS[:ROWS.index(b"\n", 1500000) + 1])
        copy(each, ROWS)
        check_changes(each)
    broker.kill()
    broker.start()
    for each in "b", "b.json":
        check_changes(each)
