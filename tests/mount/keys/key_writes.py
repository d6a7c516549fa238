#!/usr/bin/env python3
# flags: follower remote thin
# A write to keys/KEY/all has that key, and all@N compares N with that key's newest record only.
from t import *


def end_of(key):
    return records(f"t/keys/{key}/all@-1..json")[0]["offset"] + 1


def check_formats():
    append("t/keys/f/all", b"one\ntwo\n")
    append("t/keys/f/all.msg", b"three")
    append("t/keys/f/all.json", b'{"value":"four"}\n{"key":"f","value":"five"}\n')
    append("t/keys/f/all.batch", read("t/keys/f/all@-1..batch"))
    assert_errno("EINVAL", append, "t/keys/g/all.batch", read("t/keys/f/all.batch"))
    assert_errno("EINVAL", append, "t/keys/f/all.json", b'{"key":"g","value":"x"}\n')
    assert_errors_line("keys/f/all.json: .*key is not this directory's")
    for name in "f/all@latest", "f/other":
        run(f"echo x > t/keys/{name}", status=1)
        assert_errors_line(f" EPERM .*keys/{name}: .*append to keys/KEY/all")
    assert_errno("EMSGSIZE", append, "t/keys/f/all", b"x" * 1000 + b"\n")
    assert_errno("EMSGSIZE", append, "t/keys/f/all.msg", b"x" * 1000)
    assert_eq(b"one\ntwo\nthree\nfour\nfive\nfive\n", read("t/0"))
    assert_eq(read("t/0"), read("t/keys/f/all"))


def check_escapes():
    for path, key in {"%": "", "%a%2Fb": "a/b", "%..": "..", "%%25x": "%x", "5%+": "5%+",
                      "%a%00": "a\0", "a@1.json": "a@1.json", "%ab+/c%2b": "abc+"}.items():
        append("t/all.json", json.dumps({"key": key, "value": "json"}).encode() + b"\n")
        append(f"t/keys/{path}/all", b"line\n")
        assert_eq([key] * 2, [r["key"] for r in records(f"t/keys/{path}/all.json")])
    assert_errno("EINVAL", read, "t/keys/%a%2/all")
    assert_errors_line("two hexadecimal digits")


def check_conditions():
    with opened(topic("t/keys/c/all@0"), os.O_RDWR) as fd:
        for _ in range(3):
            os.write(fd, b"a\nb\n")
            assert_eq(end_of("c") - 1, json.loads(os.read(fd, 999).splitlines()[1])["offset"])
            append("t/keys/other/all", b"x\n")
        for wrong in 0, end_of("c") - 1, end_of("c") + 1, 2**63 - 1:
            assert_errno("EEXIST", append, f"t/keys/c/all@{wrong}", b"no\n")
        append(f"t/keys/c/all@{end_of('c')}.json", b'{"value":null}\n')
        assert_errno("EEXIST", os.write, fd, b"no\n")
    assert_errno("ENOENT", read, "t/keys/c/value")
    append("t/keys/c/all@0", b"\n")
    assert_eq([b"\n", b""], [read("t/keys/c/value"), read("t/keys/c/value.msg")])
    assert_errno("EEXIST", append, "t/keys/new/all@1", b"no\n")
    assert_eq(b"a\nb\n" * 3 + b"\n\n", read("t/keys/c/all"))


def check_dump():
    """The keys decide, although the dump names the topic and its old partitions."""
    make_topic("kv", 3, "key.index=true")
    append("kv/all.json", b"".join(b'{"key":"k%d","value":"%d"}\n' % (n, n) for n in range(30)))
    append("kv/2", b"no key\n")
    dump = read("kv/all.json")
    for cnt in 8, 2:
        os.rmdir(topic("kv"))
        make_topic("kv", cnt, "key.index=true")
        append("kv/all.json", dump)
        assert_eq(31, len(records("kv/all.json")))
        for n in range(30):
            assert_eq(b"%d\n" % n, read(f"kv/keys/k{n}/all"))


def increment(cnt):
    while cnt:
        last = records("t/keys/n/value.json")[0]
        with contextlib.suppress(FileExistsError):
            append(f"t/keys/n/all@{last['offset'] + 1}", b"%d\n" % (int(last["value"]) + 1))
            cnt -= 1


with Broker():
    make_topic("t", 1, "key.index=true", "cleanup.policy=compact", "max.message.bytes=1000")
    check_formats()
    check_escapes()
    check_conditions()
    check_dump()
    append("t/keys/n/all@0", b"0\n")
    for child in [Child(increment, 20) for _ in range(4)]:
        child.result(40)
    assert_eq(b"".join(b"%d\n" % n for n in range(81)), read("t/keys/n/all"))
