#!/usr/bin/env python3
# Not run on a follower: it kills the broker, and would mistake another one for it. On a thin mount,
# its member would not survive that crash.
# With exclusive=yes, one member holds the group and may commit any offset. Other members are
# rejected with an error message until it leaves. The request fails if the group already has
# members.
from t import *


with Broker() as broker:
    make_topic("t", 2)
    for p in (0, 1):
        append(f"t/{p}", b"a\nb\nc\n")
    make_group("g")
    with opened(group("g/topics/t"), os.O_RDONLY):
        with opened(group("g/join"), os.O_RDWR) as fd:
            assert_errno("EBUSY", os.write, fd, b"exclusive=yes\n")
            assert_errors_line(" EBUSY .*groups/g/join: exclusive=yes requires an empty group")
    with opened(group("g/join"), os.O_RDWR) as fd:
        os.write(fd, b"exclusive=yes member=me\n")
        assert_eq({"me": {}}, shares("g"))
        assert_eq("me", state("g")["exclusive"])
        assert_errno("EBUSY", os.open, group("g/topics/t"), os.O_RDONLY)
        assert_errors_line(" EBUSY .*groups/g/topics/t: me holds this group exclusively")
        put("g/commit", "t 0 3\nt 1 2\n")
        put("g/commit", "t 0 1\n")
        assert_eq([1, 2], [committed("g", "t", p) for p in (0, 1)])
        # The hold survives a broker restart.
        killed = broker.pid
        os.kill(killed, signal.SIGKILL)
        wait_until(lambda: broker.pid not in (killed, broker.process.pid))
        assert_errno("EBUSY", os.open, group("g/topics/t"), os.O_RDONLY)
        put("g/commit", "t 0 0\n")
    assert "exclusive" not in state("g")
    with opened(group("g/topics/t"), os.O_RDONLY) as fd:
        assert_eq(b"a\nb\nc\n", os.read(fd, 100))
