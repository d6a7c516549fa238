#!/usr/bin/env python3
# A command leaves no member behind that would block its partitions until the session timeout.
import fcntl
import json
import pathlib

from balancer import Balancer
from logins import set_logins
from thin import *

HERE = pathlib.Path(CASE_DIR)
LOGIN = 1001


def members(group):
    return [member["member_id"] for member in json.loads(get(group + "/state"))["members"]]


def create_group(name):
    run(TOPICFS, "file", *options, "mkdir", "groups/" + name)
    append(f"../groups/{name}/config", b"commit=manual\nsession.timeout.ms=600000\n")


@contextlib.contextmanager
def started(*argv):
    with open(HERE / "errors", "wb") as errors:
        process = subprocess.Popen(argv, cwd=HERE, stdin=subprocess.DEVNULL,
                                   stdout=subprocess.DEVNULL, stderr=errors)
    try:
        yield process
    finally:
        process.kill()
        process.wait()
        print((HERE / "errors").read_text())


def check_replaced_member():
    """A rejected resumption ends the session of `pipe`, whose close then finds no gateway."""
    create_group("p")
    directory = MNT + "/groups/p"
    with (opened(HERE / "gate", os.O_CREAT) as gate,
          started(TOPICFS, "pipe", *options, "p", "in", "out", "--",
                  "sh", "-c", "touch running; flock gate cat")):
        fcntl.flock(gate, fcntl.LOCK_EX)
        append("in/0", b"one\n")
        wait_until((HERE / "running").exists, 30)
        before, mode = members("p"), os.stat(directory).st_mode
        os.chmod(directory, 0)
        balancer.cut()
        wait_until(lambda: re.search(b"EACCES .*groups/p", read("../errors")), 30)
        # Unlike a cut, this delivers the rejection.
        gateway.stop()
        os.chmod(directory, mode)
        fcntl.flock(gate, fcntl.LOCK_UN)
        wait_until(lambda: b"retrying" in (HERE / "errors").read_bytes(), 30)
        assert_eq(before, members("p"))
        gateway.start()
        wait_until(lambda: read("out/0") == b"one\n", 30, "the output")
        assert_eq(1, len(members("p")))


def check_hangup(command, *topics):
    create_group(command)
    argv = TOPICFS, command, *options, command, *topics, "--", "cat"

    def process_record():
        append("in/0", b"next\n")
        end = b"%d" % len(read("in/0").split())
        path = pathlib.Path(MNT, f"groups/{command}/offsets/in/0")
        wait_until(lambda: path.exists() and path.read_bytes().split()[:1] == [end], 30)

    with started("env", "--default-signal=HUP", *argv) as process:
        process_record()
        process.send_signal(signal.SIGHUP)
        assert_eq(0, process.wait(30))
    wait_until(lambda: not members(command), 30, "the release")
    with started("nohup", *argv) as process:
        process_record()
        process.send_signal(signal.SIGHUP)
        process_record()
        process_record()


def check_replaced_worker():
    """A job fails while no gateway runs, so `work` cannot close its stream. The job runs again."""
    create_group("w")
    runs = HERE / "runs"
    runs.touch()
    with (opened(HERE / "gate", os.O_CREAT) as gate,
          started(TOPICFS, "work", *options, "w", "in", "--",
                  "sh", "-c", "cat >> runs; flock gate test -e repaired")):
        fcntl.flock(gate, fcntl.LOCK_EX)
        wait_until(runs.read_text, 30)
        gateway.stop()
        fcntl.flock(gate, fcntl.LOCK_UN)
        wait_until(lambda: b"exit status 1" in (HERE / "errors").read_bytes(), 30)
        wait_until(lambda: b"retrying" in (HERE / "errors").read_bytes(), 30)
        (HERE / "repaired").touch()
        gateway.start()
        wait_until(lambda: runs.read_text().count("one") == 2, 30, "the second run")
        assert_eq(1, len(members("w")))


if os.geteuid():
    skip("only root can inspect the group of another user")
with Broker(), Gateway() as gateway, Balancer([gateway]) as balancer:
    set_logins("open")
    options = client_options(balancer.url, LOGIN)
    for name in "in", "out":
        run(TOPICFS, "file", *options, "mkdir", "topics/" + name)
    check_replaced_member()
    check_replaced_worker()
    check_hangup("work", "in")
    check_hangup("pipe", "in", "out")
