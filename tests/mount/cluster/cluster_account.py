#!/usr/bin/env python3
# flags: slow timeout=120
# No bank account of the manual is ever overdrawn by writers that compete on three brokers and a
# client-only mount, although the leader crashes. A write that waits for replicas blocks no other
# writer of the same name, and reports its true outcome after a crash of its own broker.
from three import *

with open(os.environ["SOURCE"] + "/docs/guides/expected-offset.md", encoding="utf-8") as page:
    guide: dict = {}
    exec(re.search(r"(?ms)^```python\n(.*?)^```$", page.read())[1], guide)

DEPOSIT = 100
ACCOUNTS = ("topics/account/keys/anna", "topics/account/keys/ben")


def leader(name):
    return cluster[int(cluster[1].status(name)[0]["leader"])]


def spend(node, account, writer):
    """Withdraws 1 until the account is empty. Returns the IDs of the accepted withdrawals."""
    accepted = []
    while guide["transfer"](node.path(account), f"{writer}-{len(accepted)}", -1):
        accepted.append(f"{writer}-{len(accepted)}")
    return accepted


def check_account(mount):
    mount.append("cluster/control", b"create account key.index=true\n")
    for account in ACCOUNTS:
        assert guide["transfer"](mount.path(account), "deposit", DEPOSIT)
    cluster.converge("account", mounts=(mount,))
    with contextlib.ExitStack() as stack:
        writers = {account: [stack.enter_context(Child(spend, node, account, number))
                             for number, node in enumerate([*cluster, mount] * 2)]
                   for account in ACCOUNTS}
        wait_until(lambda: mount.read("topics/account/0").count(b"\n") > DEPOSIT // 10)
        os.kill(leader("account").pid, signal.SIGKILL)
        for account in ACCOUNTS:
            accepted = [name for writer in writers[account] for name in writer.result(40)]
            assert_eq(DEPOSIT, len(accepted))
            ids = [json.loads(line)["id"] for line in mount.read(f"{account}/all").splitlines()]
            assert_eq(sorted(["deposit", *accepted]), sorted(ids))


def has_record(node, name):
    path = f"{node.data}/{name}-0/{0:020}.data"
    return os.path.exists(path) and os.path.getsize(path)


def check_replay():
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    sender, slow = (node for node in cluster if node is not leader("t"))
    path = sender.path("topics/t/0@0")
    with opened(path, os.O_WRONLY) as first, opened(path, os.O_WRONLY) as second:
        os.kill(slow.pid, signal.SIGSTOP)
        wait_until(lambda: is_stopped(slow.pid))
        with Child(os.write, first, b"a\n") as winner:
            wait_until(lambda: has_record(sender, "t"))
            with opened(path, os.O_WRONLY) as third:
                assert_errno("EINVAL", os.write, third, b"not blocked")
            with Child(os.write, second, b"b\n") as loser:
                wait_until(lambda: sleep_in_mount(loser.pid) or has_ended(loser.pid))
                os.statvfs(sender.mnt)
                os.kill(sender.pid, signal.SIGKILL)
                os.kill(slow.pid, signal.SIGCONT)
                assert_eq(2, winner.result(40))
                assert_errno("EEXIST", loser.result, 40)
        # The rejection must not have moved the saved offset to 1, which is free.
        sender.reload()
        assert_errno("EEXIST", os.write, second, b"c\n")
        os.write(first, b"d\n")
    assert_eq(b"a\nd\n", sender.read("topics/t/0"))


allow_log("killed by signal 9")
with Cluster() as cluster:
    with Mount("client", [node.port for node in cluster]) as client:
        check_account(client)
    check_replay()
