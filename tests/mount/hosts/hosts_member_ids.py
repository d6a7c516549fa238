#!/usr/bin/env python3
# A power cut loses the join of a pipe that survives on a client-only mount. No other member gets
# its ID, because the pipe would then follow that member's assignment and ignore its own partition.
from hosts_scenario import *


def start_pipe(node, *options):
    return subprocess.Popen([TOPICFS, "pipe", "--mount", node.mnt, *options, "g", "in", "out", "--",
                             "cat"])


def members():
    state = json.loads(host.read("groups/g/state"))
    return {member["member_id"]: member["assignment"] for member in state["members"]}


def is_idle(process):
    with open(f"/proc/{process.pid}/wchan", encoding="ascii") as f:
        return "poll" in f.read()


with scenario([]) as s:
    host = s.site.hosts[0]
    host.append("cluster/control", b"create in num.partitions=2\n")
    os.mkdir(host.path("topics/out"))
    # A group's first offsets are synced, which would also save the join.
    assert_eq(0, start_pipe(host, "--once").wait(RECOVERY_S))
    s.site.wait_healthy()
    wait_until(lambda: os.path.exists(s.site.client.path("groups/g")))
    survivor = start_pipe(s.site.client)
    wait_until(lambda: members() and is_idle(survivor), RECOVERY_S, "the pipe has joined")
    survivor.send_signal(signal.SIGSTOP)
    s.lose_unsynced_record()
    s.site.wait_balanced()
    newcomer = start_pipe(host)
    wait_until(lambda: f'"pid":{newcomer.pid},'.encode() in host.read("groups/g/state"), RECOVERY_S)
    survivor.send_signal(signal.SIGCONT)
    wait_until(lambda: sum(map(bool, members().values())) == 2, RECOVERY_S, "each has a partition")
    host.append("topics/in/0", b"a\n")
    host.append("topics/in/1", b"b\n")
    wait_until(lambda: sorted(host.read("topics/out/0").split()) == [b"a", b"b"], RECOVERY_S,
               "both partitions are processed")
    for pipe in survivor, newcomer:
        pipe.terminate()
        assert_eq(0, pipe.wait(STOP_S))
