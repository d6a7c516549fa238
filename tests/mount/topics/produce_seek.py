#!/usr/bin/env python3
# flags: follower remote thin
# Files that are opened read-write can seek. Every write appends regardless of the position, and
# SEEK_END agrees with stat. Reads continue with the next acknowledgment, even if the reader reads
# ahead and seeks back.
import io
from t import *


def offsets(text):
    return [json.loads(line)["offset"] for line in text.splitlines()]


with Broker():
    make_topic("t", 2)
    path = topic("t/0")
    with open(path, "a+", encoding="utf-8") as f:
        f.write("by a+\n")
    # Like Java's RandomAccessFile: get the length, seek there, and write.
    with opened(path, os.O_RDWR) as fd:
        for i in range(1, 40):
            size = os.fstat(fd).st_size
            assert_eq(size, os.lseek(fd, 0, os.SEEK_END), "the end")
            os.lseek(fd, size, os.SEEK_SET)
            append("t/0", b"by another: 30 bytes long....\n")
            assert_eq(5, os.write(fd, b"here\n"))
            assert_eq(size + 35, os.stat(path).st_size)
            if i % 2:
                os.lseek(fd, 0, os.SEEK_END)
                os.write(fd, b"here\n")
            append("t/0", b"x\n" * (i % 7))
            assert_eq(1 + i % 2, len(offsets(os.read(fd, 4096))), "as many answers as records")
            assert_eq(b"", os.read(fd, 4096))
    given = read("t/0").splitlines()
    assert_eq(39 + 20, given.count(b"here"))

    # No acknowledgment is repeated or skipped, whatever the position.
    make_topic("u")
    path = topic("u/0")
    with opened(path, os.O_RDWR) as fd:
        got = []
        for i in range(100):
            os.lseek(fd, (0, 1 << 40, i, 7 * i)[i % 4], os.SEEK_SET)
            os.write(fd, b"%d\n" % i)
            os.pwrite(fd, b"%d\n" % i, 3)
            got += offsets(os.read(fd, 4096))
        assert_eq(list(range(200)), got)
        assert_eq(b"", os.pread(fd, 100, 0))

    # A reader that reads ahead and seeks back gets each line once, even with a write in between.
    run("""exec 3<>u/0; printf 'a\\nb\\nc\\n' >&3
           read -r x <&3; read -r y <&3; printf 'd\\n' >&3; read -r z <&3; read -r v <&3
           [[ $x == *:200,* && $y == *:201,* && $z == *:202,* && $v == *:203,* ]]
           ! read -r x <&3""")
    with open(path, "r+b") as f:
        assert isinstance(f, io.BufferedRandom)
        f.write(b"e\nf\n")
        f.flush()
        assert_eq([204], offsets(f.readline()))
        f.write(b"g\n")
        f.flush()
        assert_eq([205], offsets(f.readline()))
        assert_eq([206], offsets(f.readline()))
        assert_eq(b"", f.readline())

    run("printf 'by dd\\n' | dd of=u/0 seek=4 bs=1 conv=notrunc")
    run("printf 'by dd\\n' | dd of=u/0 seek=1000000 bs=1 conv=notrunc")
    assert_eq(b"g\nby dd\nby dd\n", read("u/0")[-14:])

    # A control file that is edited in place.
    with open(topic("u/config"), "r+", encoding="utf-8") as f:
        text = f.read()
        assert "retention.ms=" in text
        f.seek(0)
        assert_eq(text, f.read())
        f.seek(0)
        f.write("retention.ms=12345\n")
        f.truncate()
    assert "retention.ms=12345\n" in read("u/config").decode()
    with opened(topic("u/config"), os.O_RDWR) as fd:
        text = read("u/config")
        assert_eq(text[:20], os.read(fd, 20))
        os.write(fd, b"retention.ms=123456\n")
        assert_eq(text[20:], os.read(fd, 4096), "a write does not move where reading stands")
        assert_errno("EINVAL", os.write, fd, b"no such setting\n")
        assert_eq(b"", os.read(fd, 4096))
        assert_eq(text[5:10], os.pread(fd, 5, 5))
