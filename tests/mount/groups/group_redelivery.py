#!/usr/bin/env python3
# flags: waits follower remote thin
# With max.deliveries, a failed record waits for a backoff before it is redelivered, so that an
# outage creates no dead-letter records. Its partition waits too, which preserves the order, and
# other partitions continue. A blocked read can be interrupted, and poll reports when the backoff
# has elapsed.
from t import *


def ready(fd, timeout_ms=0):
    p = select.poll()
    p.register(fd, select.POLLIN)
    return bool(p.poll(timeout_ms))


def interrupted(fd):
    def stop(*_):
        raise InterruptedError
    signal.signal(signal.SIGUSR1, stop)
    try:
        os.read(fd, 100)
    except InterruptedError:
        return "EINTR"
    return "data"


def work(until):
    """A worker that fails during an outage, and is restarted immediately."""
    done = []
    while len(done) < 3:
        with opened(group("g/topics/t"), os.O_RDONLY) as fd:
            while len(done) < 3:
                what = os.read(fd, 100)
                if time.monotonic() < until:
                    break
                done.append(what)
            # The next read commits.
            os.set_blocking(fd, False)
            if done:
                assert_errno("EAGAIN", os.read, fd, 100)
    return done


with Broker() as broker:
    make_topic("t")
    append("t/0", b"1\n2\n3\n")
    make_group("g", "max.deliveries=3")
    assert_eq([b"1\n", b"2\n", b"3\n"], work(time.monotonic() + 2))
    assert_eq(3, committed("g", "t"))
    assert "g.dlq" not in os.listdir(topic(""))

    # Another partition continues, and its records do not affect this partition's backoff.
    configure("t", "num.partitions=2")
    append("t/0", b"bad\nnext\n")
    put("g/config", "redelivery.backoff.ms=600000\n")
    with opened(group("g/topics/t"), os.O_RDONLY) as fd:
        assert_eq(b"bad\n", os.read(fd, 100))
    for restarts in (False, True):
        if restarts:
            broker.kill()
            broker.start()
        with opened(group("g/topics/t"), os.O_RDONLY) as fd:
            assert not ready(fd)
            append("t/1", b"good\n")
            assert ready(fd, 10000)
            assert_eq(b"good\n", os.read(fd, 100))
            assert not ready(fd)
            with Child(interrupted, fd) as child:
                wait_until(child.is_waiting)
                # The read commits the previous record, slightly later on a remote coordinator.
                wait_until(lambda: committed("g", "t", 1) == 1 + restarts)
                child.kill(signal.SIGUSR1)
                assert_eq("EINTR", child.result())
            assert_eq(3, committed("g", "t"))
    # A blocked reader wakes up when the setting changes, and when the backoff elapses.
    with opened(group("g/topics/t.json"), os.O_RDONLY) as fd, Child(os.read, fd, 1000) as child:
        wait_until(child.is_waiting)
        put("g/config", "redelivery.backoff.ms=0\n")
        assert b'"bad"' in child.result()
    put("g/config", "redelivery.backoff.ms=100\nmax.deliveries=10\n")
    with opened(group("g/topics/t"), os.O_RDONLY) as fd:
        assert ready(fd, 10000)
        assert_eq([b"bad\n", b"next\n"], [os.read(fd, 100) for _ in range(2)])
    # A seek cancels the backoff.
    put("g/config", "redelivery.backoff.ms=600000\n")
    put("g/seek", "t 0 3\n")
    with opened(group("g/topics/t"), os.O_RDONLY) as fd:
        assert_eq(b"bad\n", os.read(fd, 100))
