#!/usr/bin/env python3
# flags: follower thin
# In every config, in cluster/control and in a link's control, a line takes effect only at its
# newline, at fsync() or at close(), even if its first piece is a whole command.
from pieces import send, setting, write
from t import *

CONTROL = MNT + "/cluster/control"


def check_setting(path: str, name: str, before: str, first: str, rest: str) -> None:
    def die() -> None:
        send(os.open(path, os.O_WRONLY), f"{name}={first}")
        os.kill(os.getpid(), signal.SIGTERM)

    write(path, f"{name}={before}\n")
    Child(die).wait()
    for end in (lambda fd: send(fd, "\n"), os.fsync, None):
        with opened(path, os.O_WRONLY) as fd:
            send(fd, f"{name}={first}")
            assert_eq(before, setting(path, name), path)
            send(fd, rest)
            if end:
                end(fd)
                assert_eq(first + rest, setting(path, name), path)
        assert_eq(first + rest, setting(path, name), path)
        write(path, f"{name}={before}\n")


with Broker():
    run("""exec 3>>../cluster/control; printf 'create ledger' >&3; test ! -e ledger
           printf ' retention.ms=-1' >&3""")
    assert_eq("-1", setting(topic("ledger/config")))
    assert_errno("EEXIST", write, CONTROL, "create ledger")
    with opened(CONTROL, os.O_RDWR) as control:
        send(control, "unique")
        assert_errno("EINVAL", os.read, control, 100)
        assert_errors_line("cluster/control: .* end it with a newline")
        send(control, "\n")
        assert os.read(control, 100).startswith(b"number=")
    for directory in "topics/t", "groups/g", "schemas/s", "links/l":
        os.mkdir(f"{MNT}/{directory}")
    check_setting(topic("t/config"), "retention.ms", "-1", "70000", "000")
    check_setting(group("g/config"), "session.timeout.ms", "9000", "7000", "0")
    check_setting(MNT + "/schemas/s/config", "compatibility", "none", "full", "_transitive")
    check_setting(MNT + "/links/l/config", "byte.rate", "99999", "12345", "6")
    with opened(MNT + "/links/l/control", os.O_WRONLY) as control:
        send(control, "promote miss|ing")
        assert_errno("ENOENT", send, control, "\n")
        assert_errors_line("links/l/control: .*missing")
