#!/usr/bin/env python3
# A reader of `errors` receives each line once across a kill or a reload of the broker. A schema
# that is open for reading and writing can still be read, and a partly written one is continued.
from t import *


def kill(broker):
    """Kills the broker process, and waits for its successor."""
    killed = broker.pid
    os.kill(killed, signal.SIGKILL)
    wait_until(lambda: broker.pid not in (killed, broker.process.pid))


def reload(_):
    run(TOPICFS, "reload", MNT, cwd="/")


def refuse(cnt):
    for i in range(cnt):
        assert_errno("EPERM", os.mkdir, f"{MNT}/no-{i}")


def rest(fd):
    return b"".join(iter(lambda: os.read(fd, 1000), b""))


with Broker() as broker:
    os.mkdir(MNT + "/schemas/s")
    run(f"echo '{{}}' > '{MNT}/schemas/s/1'")
    for next_broker in (kill, reload, kill):
        refuse(20)
        with opened(MNT + "/errors", os.O_RDONLY) as begun, \
                opened(MNT + "/errors", os.O_RDONLY) as fresh, \
                opened(MNT + "/errors", os.O_RDONLY) as follows, \
                opened(MNT + "/schemas/s/1", os.O_RDWR) as schema:
            os.mkdir(subject := f"{MNT}/schemas/p{len(os.listdir(MNT + '/schemas'))}")
            proto = os.open(subject + "/1", os.O_WRONLY | os.O_CREAT)
            os.write(proto, b"message M {")
            first = os.read(begun, 150)
            before = rest(follows)
            next_broker(broker)
            assert_eq(before, first + rest(begun), "of what was begun")
            assert_eq(before, rest(fresh), "of what was only open")
            assert_eq(b"", rest(follows), "nothing new")
            refuse(2)
            assert_eq([b"no-0:", b"no-1:"], re.findall(rb"no-\d+:", rest(follows)), "what is new")
            assert_eq(b"{}\n", rest(schema))
            os.write(proto, b"}")
            os.close(proto)
            with open(subject + "/1", "rb") as f:
                assert_eq(b"message M {}", f.read())
