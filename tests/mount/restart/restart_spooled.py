#!/usr/bin/env python3
"""Records that only the spool has survive a kill of the broker, with or without its supervisor."""
import itertools

from t import *

numbers = itertools.count()


def stop_while_spooling(name, fd, lines):
    """Writes until the stopped broker's segment lacks some of the accepted lines."""
    def is_behind():
        for number in itertools.islice(numbers, 500):
            lines.append(b"line %d\n" % number)
            os.write(fd, lines[-1])
        os.kill(broker.pid, signal.SIGSTOP)
        wait_until(lambda: is_stopped(broker.pid))
        if os.path.getsize(f"{DATA}/{name}-0/{0:020}.data") < sum(map(len, lines)):
            return True
        os.kill(broker.pid, signal.SIGCONT)
        return False

    wait_until(is_behind, 60, "the broker spools")


def check(name, *settings):
    make_topic(name, 1, *settings)
    lines = []
    fd = os.open(topic(name + "/0"), os.O_WRONLY | os.O_APPEND)
    stop_while_spooling(name, fd, lines)
    allow_log("signal 9")
    os.kill(broker.pid, signal.SIGKILL)
    assert_eq(b"".join(lines), read(name + "/0"))

    stop_while_spooling(name, fd, lines)
    os.kill(broker.pid, signal.SIGCONT)
    append("../cluster/control", b"flush\n")
    assert_eq(b"".join(lines), stored(name))

    stop_while_spooling(name, fd, lines)
    broker.kill()
    with contextlib.suppress(OSError):
        os.close(fd)
    run(TOPICFS, "verify", DATA, cwd="/")
    broker.start()
    assert_eq(b"".join(lines), read(name + "/0"))


with Broker() as broker:
    check("synced")
    check("unsynced", "sync=false")
assert not os.path.exists(DATA + "/spool")
