#!/usr/bin/env python3
# flags: follower=quick remote thin
# The size of producers/ID is the number of bytes received from ID. A write at that position
# appends, a write before it is a retry, and a write after it fails. An incomplete line is buffered
# until any writer completes it.
from t import *


def put_at(fd, pos, what, stored=None):
    assert_eq(len(what) if stored is None else stored, os.pwrite(fd, what, pos))


with Broker() as broker:
    make_topic("t", 3)
    file = topic("t/producers/host7")
    assert_eq([], os.listdir(topic("t/producers")))
    assert_eq(0, os.stat(file).st_size)
    with opened(file, os.O_WRONLY) as fd:
        assert_eq([], os.listdir(topic("t/producers")))
        put_at(fd, 0, b"one\ntwo\n")
        assert_eq(["host7"], os.listdir(topic("t/producers")))
        put_at(fd, 8, b"thr")
        assert_eq(11, os.fstat(fd).st_size)
        assert_errno("EINVAL", os.pwrite, fd, b"x\n", 12)
        # A full retry and a partial retry.
        put_at(fd, 0, b"one\ntwo\nth")
        put_at(fd, 4, b"two\nthree\nfo")
        assert_eq(16, os.stat(file).st_size)
        # A retry whose bytes differ from the stored ones.
        assert_errno("EINVAL", os.pwrite, fd, b"onE", 0)
        assert_errno("EINVAL", os.pwrite, fd, b"one two\n", 0)
        assert_errno("EINVAL", os.pwrite, fd, b"fu", 14)
        assert_errno("EINVAL", os.pwrite, fd, b"two\nthree\nfuur\n", 4)
    partition = [p for p in range(3) if read(f"t/{p}")]
    assert_eq(1, len(partition))
    assert_eq(b"one\ntwo\nthree\n", read(f"t/{partition[0]}"))
    # A writer that never retries can append. The shell's > deletes nothing, but it writes at 0.
    run("echo ur >> t/producers/host7; echo one > t/producers/host7")
    assert_eq(b"one\ntwo\nthree\nfour\n", read(f"t/{partition[0]}"))
    assert_eq(b"", read("t/producers/host7"))
    # An explicit partition number.
    append("t/producers/a@2", b"a\n")
    assert read("t/2").endswith(b"a\n")
    assert_eq(["a@2", "host7"], sorted(os.listdir(topic("t/producers"))))
    assert_eq(0, os.stat(topic("t/producers/müller laptop")).st_size)
    assert_errno("EINVAL", os.open, topic("t/producers/a.jsonl"), os.O_WRONLY)
    assert_errors_line("EINVAL .*cannot end in .jsonl")
    for name in ("a@3", "a@", "a@02", ".a", ".json", "a.msg", 250 * "a"):
        assert_errno("ENOENT", os.stat, topic("t/producers/" + name))
        assert_errno("EPERM", os.open, topic("t/producers/" + name), os.O_WRONLY | os.O_CREAT)
        assert_errors_line(rf" EPERM .*t/producers/{name}: invalid producer name: use "
                           "1 to 249 bytes of ")
    # The second writer fences the first.
    with opened(file, os.O_WRONLY) as first, opened(file, os.O_WRONLY) as second:
        assert_errno("ESTALE", os.write, first, b"one\n")
        put_at(second, 19, b"five\n")
        assert_errno("ESTALE", os.pwrite, first, b"five\n", 19)
        with opened(file, os.O_RDONLY) as third:
            os.fsync(third)
        put_at(second, 24, b"six\n")
        os.fsync(second)
    # A line that is too long fails its whole write. The buffered incomplete line is preserved.
    configure("t", "max.message.bytes=10")
    with opened(file, os.O_WRONLY | os.O_APPEND) as fd:
        assert_eq(5, os.write(fd, b"seven"))
        assert_errno("EMSGSIZE", os.write, fd, b"123456\n")
        assert_errno("EMSGSIZE", os.write, fd, b"\n12345678901")
        assert_eq(5, os.write(fd, b"12345"))
        assert_eq(1, os.write(fd, b"\n"))
    assert read(f"t/{partition[0]}").endswith(b"six\nseven12345\n")
    # O_SYNC, and a topic that is deleted.
    with opened(file, os.O_WRONLY | os.O_APPEND | os.O_SYNC) as fd:
        assert_eq(4, os.write(fd, b"8\n9\n"))
        os.rmdir(topic("t"))
        assert_errno("ENODEV", os.write, fd, b"10\n")
    make_topic("t")
    assert_eq(0, os.stat(file).st_size)
    assert_eq([], os.listdir(topic("t/producers")))
    # A compacted topic rejects plain lines, because they have no key.
    append("t/producers/a", b"one\n")
    configure("t", "cleanup.policy=compact")
    for _ in range(3):
        assert_errno("EINVAL", append, "t/producers/a", b"two\n")
    assert_eq(4, os.stat(topic("t/producers/a")).st_size)
