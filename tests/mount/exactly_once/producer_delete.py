#!/usr/bin/env python3
# flags: follower remote thin
# Only the command `delete` removes a resumable producer, and the effects of `delete` and `start`
# survive a crash.
from t import *


def size(name):
    return os.stat(topic(f"t/producers/{name}")).st_size


def command(name, line, flags=os.O_TRUNC):
    with opened(topic(f"t/producers/{name}@control"), os.O_WRONLY | os.O_CREAT | flags) as fd:
        assert_eq(len(line), os.write(fd, line))


def is_deleted(name, flags, line=b"delete\n"):
    """A close reaches the coordinator in the background."""
    try:
        command(name, line, flags)
    except OSError as error:
        if error.errno != errno.EBUSY:
            raise
        return False
    return True


with Broker() as broker:
    make_topic("t")
    # No producer has written yet, and the position does not fit in the 31 bits of a batch.
    command("far", b"start %d\n" % 2**40)
    for each in "a", "b":
        append(f"t/producers/{each}", b"one\n")
    append("t/producers/c.json", b'{"value":"one"}\n{"val')
    assert_errno("EINVAL", command, "a", b"one\n")
    assert_errno("EPERM", os.unlink, topic("t/producers/a"))
    assert_errors_line("producers/a: .*echo delete > NAME@control")
    with opened(topic("t/producers/a"), os.O_WRONLY | os.O_APPEND) as writer:
        assert_errno("EBUSY", command, "a", b"delete\n")
        os.write(writer, b"two\n")
    wait_until(lambda: is_deleted("a", os.O_TRUNC))
    assert_errno("ENOTEMPTY", command, "c.json", b"delete\n")
    wait_until(lambda: is_deleted("c.json", os.O_APPEND, b"delete force\n"))
    command("unknown", b"delete\n")
    assert_eq((0, ["b", "far"]), (size("a"), sorted(os.listdir(topic("t/producers")))))
    append("t/producers/far", b"far\n")
    broker.kill()
    broker.start()
    assert_eq([0, 4, 0, 2**40 + 4], [size(name) for name in ("a", "b", "c.json", "far")])
    append("t/producers/a", b"new\n")
    assert_eq((4, b"one\none\none\ntwo\nfar\nnew\n"), (size("a"), read("t/0")))
