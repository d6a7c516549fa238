#!/usr/bin/env python3
# Not run on a follower: a last line that close() completes is still in flight when close() returns.
# JSON files are accepted as editors save them, and a topic can be copied into one with a different
# number of partitions. A failed import reports the line number in its file and the records stored
# before it.
from t import *


def homes(name):
    """Returns the partitions that contain each key."""
    found = {}
    for r in records(name + "/all.json"):
        found.setdefault(r["key"], set()).add(r["partition"])
    return found


def import_file(name, lines):
    """Runs the equivalent of `cat FILE >>NAME`. Returns its exit status."""
    with open(CASE_DIR + "/file", "wb") as f:
        f.write(b"".join(lines))
    return run("sh", "-c", f'cat "$1" >>{name}', "-", CASE_DIR + "/file", status=None)[0]


with Broker():
    # Blank lines, a byte-order mark, CRLF line endings, and no final newline.
    make_topic("t")
    for i, text in enumerate((b'{"value":"a"}\n{"value":"b"}\n\n',
                              b'\n \t\r\n{"value":"a"}\n\n\n{"value":"b"}',
                              b'\xef\xbb\xbf{"value":"a"}\r\n{"value":"b"}\r\n\r\n',
                              b'\xef\xbb\xbf\n{"value":"a"}\n\xef\xbb\xbf{"value":"b"}\n  ')):
        for name in ("t/0.json", "t/all.json"):
            append(name, text)
            assert_eq([b"a", b"b"], read("t/0").splitlines()[-2:], text)
    append("t/0.json", b"\n")
    with opened(topic("t/0.json"), os.O_WRONLY | os.O_APPEND | os.O_SYNC) as fd:
        os.write(fd, b" \n")
        os.write(fd, b" ")
        os.fsync(fd)
    assert_eq(b"a\nb\n" * 8, read("t/0"))
    assert_errno("EINVAL", append, "t/0.json", json.dumps({"value": 1}, indent=2).encode())
    assert_errors_line(r" EINVAL .*: line 1 written here and 1 more .*jq -c")
    assert_errno("EINVAL", append, "t/0.json", '\ufeff{"value":"a"}\r\n'.encode("utf-16-le"))
    assert_errors_line(r" EINVAL .*is not UTF-8")

    # Copied records are repartitioned by key, in order. Within one topic, `partition` applies.
    make_topic("old", 5)
    make_topic("new", 3)
    append("old/all.json", b"".join(b'{"key":"k%d","value":"%d"}\n' % (i % 40, i)
                                    for i in range(400)))
    append("old/all.json", b'{"value":"without a key","timestamp":"1970-01-20T00:00:00Z"}\n')
    run("cat old/all.json >>new/all.json")
    append("new/all.json", b"".join(b'{"key":"k%d","value":"%d"}\n' % (i % 40, i)
                                    for i in range(400, 800)))
    assert all(len(parts) == 1 for parts in homes("new").values()), homes("new")
    for key in range(40):
        got = [int(r["value"]) for r in records("new/all.json") if r["key"] == f"k{key}"]
        assert_eq(list(range(key, 800, 40)), got)
    assert 1641600000 in [r["timestamp"] for r in records("new/all.json")]
    run("cat old/4.json >>new/0.json")
    assert_errno("EINVAL", append, "new/0.json", b'{"topic":"new","partition":1,"value":"x"}\n')
    assert_errno("EINVAL", append, "new/all.json", b'{"topic":"new","partition":3,"value":"x"}\n')

    # An import of several writes that each end within a line. The last write has an invalid line.
    make_topic("import")
    lines = [b'{"value":"%d %s"}\n' % (i, b"x" * 100) for i in range(5000)]
    lines[10] = b"\n"
    lines[4990] = b'{"valeu":1}\n'
    assert_eq(1, import_file("import/all.json", lines))
    stored = len(read("import/0").splitlines())
    assert 0 < stored < 4989, stored
    told = errors_lines(" EINVAL .*topics/import/all.json")
    assert_eq(2, len(told), told)
    for line in told:
        assert "line 4991 written here" in line and "valeu" in line, line
        # One blank line precedes it in the file.
        assert f"(records stored before: {stored}, up to line {stored + 1})" in line, line

    # LogAppendTime uses the broker's clock, so no limit applies to the record's own timestamp.
    make_topic("u", 1, "message.timestamp.type=LogAppendTime",
               "message.timestamp.before.max.ms=1000", "message.timestamp.after.max.ms=1000")
    for ts in (b"5", b"1770028200", b"99999999999999", b'"2026-02-02T10:30:00Z"'):
        append("u/0.json", b'{"value":"x","timestamp":%s}\n' % ts)
    assert all(abs(r["timestamp"] / 1000 - time.time()) < 60 for r in records("u/0.json"))
    assert_eq(4, len(records("u/0.json")))
