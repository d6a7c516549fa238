#!/usr/bin/env python3
# flags: follower remote thin
# With O_APPEND, an error that is caused by the data is reported once. Buffered writers resend the
# same bytes with new ones appended. The broker then skips the invalid line, stores everything else
# exactly once, and fails the close.
# A writer that discards the rejected bytes loses no other data without an error.
import io

from t import *

LONG = b"L" * 101
# For each write format: an invalid line, its errno, and the message in `errors`.
CAUSES = {
    "t/0": [(LONG, "EMSGSIZE", r"101 bytes .*max\.message\.bytes")],
    "t/by-key/k": [(LONG, "EMSGSIZE", r"101 bytes .*which includes the key")],
    "t/0.json": [(b'{"valeu":1}', "EINVAL", "valeu"),
                 (b"hello", "EINVAL", "not a JSON object"),
                 (b'{"value":"%s"}' % LONG, "EMSGSIZE", r"max\.message\.bytes"),
                 (b'{"value":1,"timestamp":"now"}', "EINVAL", "timestamp now"),
                 (b'{"value":1,"partition":1}', "EINVAL", "partition 1 does not match")],
    "t/all.json": [(b'{"value":1,"partition":7}', "EINVAL", "no partition 7")],
}


def good(name, text):
    return b'{"value":"%s"}\n' % text if name.endswith("json") else text + b"\n"


def values():
    return [r["value"] for r in records("t/all.json")]


def log(path, lines, **how):
    """Writes like a logger, which flushes each line and continues after an error. Returns the
    numbers of the lines that got an error."""
    failed = []
    with logger(path) as fd, open(fd, "ab", closefd=False, **how) as f:
        for i, line in enumerate(lines):
            try:
                f.write(line)
                f.flush()
            except OSError:
                failed.append(i)
    return failed


with Broker():
    make_topic("t", 2, "max.message.bytes=100")
    for name, causes in CAUSES.items():
        for flags in (0, os.O_SYNC):
            for bad, number, said in causes:
                before = len(values())
                with logger(topic(name), flags) as fd:
                    os.write(fd, good(name, b"a"))
                    refused = good(name, b"b") + bad + b"\n" + good(name, b"c")
                    assert_errno(number, os.write, fd, refused)
                    assert_errors_line(rf" {number} .*: line 3 written here "
                                       rf"\(records stored before: 1, up to line 1\): .*{said}")
                    # The same invalid line twice. Each is reported, and the second error covers
                    # both.
                    more = refused + bad + b"\n" + good(name, b"d")
                    assert_errno(number, os.write, fd, more)
                    assert_errors_line(rf" {number} .*: line 5 written here .*{said}")
                    again = more + good(name, b"e")
                    assert_eq(len(again), os.write(fd, again))
                    os.write(fd, good(name, b"f"))
                    # A successful write clears that state, so the same bytes are new again. A loop
                    # that keeps retrying one invalid record never sees a success.
                    for _ in range(5):
                        assert_errno(number, os.write, fd, bad + b"\n")
                    os.write(fd, bad + b"\n" + good(name, b"g"))
                assert_eq(sorted("abcdefg"), sorted(values()[before:]), f"{name} {bad[:30]}")

    # The buffer sizes of real programs, including ones that split the invalid line.
    for size in (16, 64, 150, 4096, 131072):
        for length in (101, 150, 5000, 200000):
            before = read("t/0").splitlines()
            lines = [b"%d-%d" % (size, i) for i in range(20)]
            sent = [line + b"\n" for line in lines]
            sent.insert(3, b"L" * length + b"\n")
            failed = log(topic("t/0"), sent, buffering=size)
            got = read("t/0").splitlines()[len(before):]
            assert len(failed) <= 10, f"buffer of {size}, line of {length}: errors at {failed}"
            lost = [i for i in range(21) if sent[i].strip() not in got]
            assert set(lost) <= {3, *failed}, f"{size} {length}: lost {lost}, told {failed}"
            assert_eq([line for line in lines if line in got], got, "in order, and once")
    before = len(values())
    with (logger(topic("t/all.json")) as fd,
          io.TextIOWrapper(open(fd, "ab", closefd=False), write_through=False) as f):
        for i in range(1000):
            f.write("hello\n" if i == 500 else '{"value":"text"}\n')
        assert_errno("EINVAL", f.flush)
    assert_eq(999, len(values()) - before, "a buffer with one bad line, written out by close")

    # Once it is reported, an overlong line is skipped up to its newline.
    before = len(read("t/0"))
    with logger(topic("t/0")) as fd:
        os.write(fd, b"x" * 60)
        assert_errno("EMSGSIZE", os.write, fd, b"y" * 60)
        assert_eq(61, os.write(fd, b"y" * 60 + b"y"))
        assert_eq(5, os.write(fd, b"yyyyy"))
        assert_eq(12, os.write(fd, b"yyyy\nbehind\n"))
        # The writer discards data that ends within a line. The rest of that line fails too.
        assert_errno("EMSGSIZE", os.write, fd, LONG + b"\nhalf a l")
        assert_errno("EMSGSIZE", os.write, fd, b"ine\nlost with it\n")
        os.write(fd, b"whole\n")
        # The writer resends the lines one at a time after all of them were rejected.
        os.write(fd, b"be")
        assert_errno("EMSGSIZE", os.write, fd, b"gun\none\n" + LONG + b"\ntwo\n")
        os.write(fd, b"gun\n")
        os.write(fd, b"one\n")
        assert_errno("EMSGSIZE", os.write, fd, LONG + b"\n")
        os.write(fd, b"two\n")
        # If the rest of a buffered line is discarded, its start is not joined to the next line.
        os.write(fd, b"be")
        assert_errno("EMSGSIZE", os.write, fd, b"gun\n" + LONG + b"\n")
        os.write(fd, b"new\n")
    assert_eq(b"behind\nwhole\nbegun\none\ntwo\nnew\n", read("t/0")[before:])

    # After a transient error, the same bytes can be retried unchanged.
    with logger(topic("t/0")) as fd:
        before = len(read("t/0"))
        assert_errno("EMSGSIZE", os.write, fd, b"1\n" + LONG + b"\n")
        configure("t", "min.insync.replicas=9")
        assert_errno("EROFS", os.write, fd, b"1\n" + LONG + b"\n2\n")
        configure("t", "min.insync.replicas=")
        os.write(fd, b"1\n" + LONG + b"\n2\n")
        os.write(fd, b"3\n")
        assert_eq(b"1\n2\n3\n", read("t/0")[before:])

    # The kernel drops the errno of a later piece of a long write, so the remainder fails again.
    make_topic("u")
    with logger(topic("u/0.json")) as fd:
        line = b'{"value":"%s"}\n' % (b"v" * 1000)
        long = line * 1100 + b"bad\n" + line
        written = os.write(fd, long)
        assert 1044480 <= written < len(long), written
        assert_errno("EINVAL", os.write, fd, long[written:])
        os.write(fd, long[written:] + line)
    assert_eq(1102, len(read("u/0").splitlines()))
