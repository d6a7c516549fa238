#!/usr/bin/env python3
# flags: slow timeout=120
# topicfs prepare-stop waits while the quorum or a partition needs the broker. Brokers that prepare
# together take turns, unless all of them stop.
from three import *


def stop_of(node):
    found = re.search(r" stop=(\S+)", node.read("cluster/controller").decode())
    return found and found[1]


def control(node, argument=""):
    node.append("cluster/control", f"prepare-stop {argument}\n".encode())
    return stop_of(node)


def prepare(node):
    return subprocess.Popen([TOPICFS, "prepare-stop", node.data], stderr=subprocess.DEVNULL)


def wait_for(node, wanted):
    wait_until(lambda: control(node) == wanted, 30, f"broker {node.number} has stop={wanted}")


def check_quorum():
    one.kill()
    command = prepare(three)
    wait_until(lambda: stop_of(three) == "needs-quorum", 30)
    assert b"the quorum needs this broker" in three.read("errors")
    assert b"\ntopicfs_stop_waiting 1\n" in three.read("metrics")
    three.append("topics/t/0", b"still served\n")
    assert command.poll() is None
    one.start()
    assert_eq(0, command.wait(30))
    one.wait_ready()
    # A broker that has decided keeps its turn.
    wait_for(two, "needs-quorum")
    three.restart()
    wait_for(two, "safe")
    assert_eq(None, control(two, "cancel"))
    cluster.wait_in_sync("t")


def begins_to_ask(node):
    """A broker that has not yet heard of the last restart or cancellation needs the quorum."""
    control(node, "cancel")
    found = control(node)
    assert found != "safe", "the broker relies on peers that have not replied"
    return found == "asking"


def check_turns():
    """Broker 2 has not decided, but its reply makes broker 1 wait."""
    wait_until(lambda: begins_to_ask(two), 30, "broker 2 asks its peers")
    wait_for(one, "needs-quorum")
    wait_for(two, "safe")
    assert_eq("needs-quorum", control(one))
    assert_eq("safe", control(one, "force"))
    for node in one, two:
        control(node, "cancel")


def check_replicas():
    """A broker without disk space votes, but cannot catch up."""
    allow_log("reserve")
    one.stop()
    two.append("topics/t/0", b"missed\n")
    one.argv += ["--set", f"disk.reserve.bytes={1 << 60}"]
    one.start()
    one.wait_ready()
    wait_for(three, "needs-replicas")
    assert b"replicas of t 0 " in three.read("errors")
    control(three, "cancel")
    wait_for(one, "safe")
    one.stop()


def check_errors_at_once():
    """The message is in `errors` even if the read directly follows the write in one round."""
    wait_for(three, "needs-quorum")
    control(three, "cancel")
    with (opened(three.path("cluster/control"), os.O_WRONLY) as commands,
          opened(three.path("errors"), os.O_RDONLY) as messages):
        while os.read(messages, 65536):
            pass
        os.kill(three.pid, signal.SIGSTOP)
        wait_until(lambda: is_stopped(three.pid))
        with Child(os.write, commands, b"prepare-stop\n") as writer:
            wait_until(lambda: sleep_in_mount(writer.pid))
            with Child(os.read, messages, 4096) as reader:
                wait_until(lambda: sleep_in_mount(reader.pid))
                os.kill(three.pid, signal.SIGCONT)
                writer.result()
                assert b"the quorum needs this broker" in reader.result()


def check_shutdown():
    wait_for(three, "needs-quorum")
    for command in [prepare(two), prepare(three)]:
        assert_eq(0, command.wait(30))


with Cluster("--set", "replica.lag.time.max.ms=1000") as cluster:
    one, two, three = cluster
    one.append("cluster/control", b"create t min.insync.replicas=2\n")
    cluster.wait_in_sync("t")
    assert_errno("EINVAL", control, one, "now")
    check_quorum()
    check_turns()
    check_replicas()
    check_errors_at_once()
    check_shutdown()
