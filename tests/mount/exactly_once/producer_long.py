#!/usr/bin/env python3
# flags: quick thin
# A producer's line that cannot be stored fails every write, until the name asks to skip it. The
# size then includes the skipped bytes, and the surrounding lines are stored.
from t import *

TYPE = b'{"type": "integer"}'


def put_at(fd, pos, what, stored=None):
    assert_eq(len(what) if stored is None else stored, os.pwrite(fd, what, pos))


def ship(name, source, err):
    """Fails twice, and then follows the advice in `errors`."""
    for _ in range(2):
        assert_errno(err, append, "t/producers/" + name, source)
    option = re.search(r"@skip=\d+", errors_lines(f"producers/{name}: ")[-1])[0]
    append(f"t/producers/{name}{option}", source)


file = topic("t/producers/host7")
with Broker() as broker:
    make_topic("t", 1, "max.message.bytes=10")
    with opened(file, os.O_WRONLY | os.O_APPEND) as fd:
        assert_eq(4, os.write(fd, b"one\n"))
    start = os.stat(file).st_size
    mixed = b"a\n" + b"L" * 11 + b"\nb\n" + b"M" * 30 + b"\nc\n" + b"N" * 11
    with opened(file, os.O_WRONLY) as fd:
        assert_errno("EMSGSIZE", os.pwrite, fd, mixed, start)
        assert_errors_line(" EMSGSIZE .*producers/host7: .* bad lines: 3, the first at byte "
                           f"{start + 2}; correct them, or add @skip={start + len(mixed)} ")
        assert_errno("EMSGSIZE", os.pwrite, fd, mixed, start)
        assert_eq(start, os.stat(file).st_size)
    # Only the lines that start before the position are skipped.
    with opened(f"{file}@skip={start + 2}", os.O_WRONLY) as fd:
        put_at(fd, start, mixed, 2)
        assert_errno("EMSGSIZE", os.pwrite, fd, mixed[2:], start + 2)
    with opened(f"{file}@skip={start + 3}", os.O_WRONLY) as fd:
        put_at(fd, start, mixed, 14)
    with opened(f"{file}@skip={start + len(mixed)}", os.O_WRONLY) as fd:
        put_at(fd, start, mixed)
        assert_eq(start + len(mixed), os.fstat(fd).st_size)
    assert_eq(["host7"], os.listdir(topic("t/producers")))
    for option in "", "x", "-1", "1" * 19, "1@skip=1":
        assert_errno("ENOENT", os.stat, f"{file}@skip={option}")
    assert read("t/0").endswith(b"one\na\nb\nc\n")
    # The rest of the last line is skipped too, even after a crash. Retries are still recognized.
    broker.kill()
    broker.start()
    assert_eq(start + len(mixed), os.stat(file).st_size)
    with opened(file, os.O_WRONLY) as fd:
        put_at(fd, start, mixed + b"NNN")
        put_at(fd, start + len(mixed) + 3, b"N\nd\n")
        put_at(fd, start, mixed + b"NNNN\nd\ne\n")
        assert_errno("EINVAL", os.pwrite, fd, b"A\n", start)
        assert_errno("EMSGSIZE", os.pwrite, fd, mixed, start + len(mixed) + 9)
    assert read("t/0").endswith(b"one\na\nb\nc\nd\ne\n")
    # The same applies to a producer's first write, to JSON, and to values that fail validation.
    before = read("t/0")
    ship("new", b"e\n" + b"L" * 11 + b"\nf\n", "EMSGSIZE")
    # The option has no effect on a later line.
    assert_errno("EMSGSIZE", append, "t/producers/new@skip=14", b"L" * 12 + b"\n")
    ship("a.json", b'{"value":"g"}\n{"val\n{"value":"h"}\n', "EINVAL")
    ship("b.json", b'{"value":"i"}\n{"value":"LLLLLLLLLLL"}\n' + b"L" * 70000, "EMSGSIZE")
    append("t/producers/b.json", b'L\n{"value":"j"}\n')
    os.mkdir(f"{MNT}/schemas/number")
    with open(f"{MNT}/schemas/number/1", "wb") as f:
        f.write(TYPE)
    append("t/config", b"schema=number\n")
    append("t/producers/c", b"1")
    assert_errno("EBADMSG", append, "t/producers/c", b"x\n2\n")
    # No advice may lead from a correction that cannot work to a new ID, which repeats records.
    assert_errors_line(" EBADMSG .*producers/c: .* bad lines: 1, the first at byte 0; bytes "
                       "before 1 cannot change, so add @skip=3 ")
    with opened(topic("t/producers/c"), os.O_WRONLY) as fd:
        assert_errno("EINVAL", os.write, fd, b"7\n2\n")
    assert_errors_line(" EINVAL .*producers/c: .* a new ID stores every line again")
    append("t/producers/c@skip=1", b"x\n2\n3\n")
    assert_eq(before + b"e\nf\ng\nh\ni\nj\n2\n3\n", read("t/0"))
