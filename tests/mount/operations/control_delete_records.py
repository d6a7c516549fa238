#!/usr/bin/env python3
# flags: follower=quick remote
# delete-records in cluster/control advances a partition's start to an offset or to its end. The
# change is immediate, durable and visible to all readers. The topic, its other partitions and later
# records are unaffected.
from t import *


def control(text):
    with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, text)


def start(name, partition=0):
    line = read(name + "/status").splitlines()[partition].decode()
    return int(re.search(r" start=(\d+)", line)[1]), int(re.search(r" end=(\d+)", line)[1])


def as_user(uid, text):
    def call():
        os.setgid(uid)
        os.setuid(uid)
        control(text)
    with Child(call) as child:
        child.result()


def lines(first, end):
    return b"".join(b"%05d %s\n" % (i, b"." * 93) for i in range(first, end))


broker = Broker()
make_topic("t", 2, "segment.bytes=8192")
for i in range(0, 1000, 10):
    append("t/0", lines(i, i + 10))
append("t/1", b"other\n")
with opened(topic("t/0@0"), os.O_RDONLY) as reader, \
        opened(topic("t/0@0.json"), os.O_RDONLY) as json_reader:
    assert_eq(lines(0, 1), os.read(reader, 100))
    assert os.read(json_reader, 10)
    control(b"\xef\xbb\xbf\r\n delete-records t 0 777 \r\n")
    assert_eq((777, 1000), start("t"))
    assert_eq(lines(777, 1000), read("t/0@earliest..1000"))
    assert_eq(lines(777, 1000), read("t/0").lstrip(b"\0"))
    assert_eq(777, records("t/0@earliest..1000.json")[0]["offset"])
    # A reader that is positioned before the new start gets one error.
    for fd in (reader, json_reader):
        def again():
            for _ in range(1000):
                os.read(fd, 100000)
        assert_errno("ESTALE", again)
    assert_eq(lines(777, 778), os.read(reader, 100))
assert_errno("ESTALE", read, "t/0@5..6")
assert_eq(b"other\n", read("t/1"))
# A replica deletes its files when it learns the new start offset.
wait_until(lambda: sum(name.endswith(".data") for name in os.listdir(DATA + "/t-0")) < 6)

# An invalid command changes nothing, even next to a valid one. The start never moves backward.
for name, text in (("EINVAL", b"delete-records t 0 1001"), ("EINVAL", b"delete-records t 0 -5"),
                   ("EINVAL", b"delete-records t 0"), ("EINVAL", b"delete-records t 0 1 2"),
                   ("ENOENT", b"delete-records t 2 0"), ("ENOENT", b"delete-records u 0 0"),
                   ("EINVAL", b"delete-records t 0 0x10"),
                   ("EINVAL", b"delete-records t 0 99999999999999999999"),
                   ("EINVAL", b"delete-records t 0 latest\ndelete-records t 1 2\n")):
    assert_errno(name, control, text)
assert_errors_line(r" EINVAL .* cluster/control: t 1 ends at offset 1; offset 2 is out of range$")
control(b"delete-records t 0 5\n")
assert_eq((777, 1000), start("t"))
for end in (broker.kill, broker.stop):
    end()
    broker.start()
    assert_eq((777, 1000), start("t"))
    assert_eq(lines(777, 1000), read("t/0@earliest..1000"))
    append("t/1", b"more\n")

# Delete to the end of several partitions in one write. The files are deleted too.
control(b"delete-records t 0 latest\ndelete-records t 1 latest\n")
assert_eq(((1000, 1000), (3, 3)), (start("t"), start("t", 1)))
assert_eq(b"", read("t/0@earliest..latest"))
if len(read("../cluster/brokers").splitlines()) == 1:
    assert_eq(b"", stored("t"))
else:
    wait_until(lambda: stored("t") == b"", 10, "the copy here has lost them, too")
append("t/0", b"new\n")
assert_eq(b"new\n", read("t/0@earliest..latest"))
broker.kill()
broker.start()
assert_eq(((1000, 1001), (3, 3)), (start("t"), start("t", 1)))
assert_eq(b"new\n", read("t/0@earliest..latest"))

# Only the topic's owner and root may delete records.
if not os.geteuid():
    os.chown(topic("t"), 1234, 1234)
    assert_errno("EACCES", as_user, 4321, b"delete-records t 0 latest")
    assert_errno("EACCES", as_user, 1234, b"elect t")
    make_group("g", "commit=manual")
    put("g/commit", "t 0 1000\n")
    assert_errno("EPERM", control, b"delete-records __consumer_offsets 0 latest\n")
    as_user(1234, b"delete-records t 0 latest")
    assert_eq((1001, 1001), start("t"))
broker.stop()
run(TOPICFS, "verify", DATA, cwd="/")
