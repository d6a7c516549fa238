#!/usr/bin/env python3
# flags: slow timeout=240
# A power cut loses the join of a pipe that survives on a client-only mount. No other member gets
# its ID, because the pipe would then follow that member's assignment and ignore its own partition.
import base64

from hosts_scenario import *
from kafka_administration import BROKER, SET, Administrator

OFFSETS = "topics/__consumer_offsets/all.json"


def start_pipe(node, *options):
    return subprocess.Popen([TOPICFS, "pipe", "--mount", node.mnt, *options, "g", "in", "out", "--",
                             "cat"])


def members():
    state = json.loads(host.read("groups/g/state"))
    return {member["member_id"]: member["assignment"] for member in state["members"]}


def is_idle(process):
    with open(f"/proc/{process.pid}/wchan", encoding="ascii") as f:
        return "poll" in f.read()


def is_logged(member):
    """The group's state is no evidence, because a member that was restored can expire."""
    return any(member.encode() in base64.b64decode(record.get("value_base64", ""))
               or member in (record.get("value") or "")
               for record in map(json.loads, host.read(OFFSETS).splitlines()))


def lose_join():
    """Returns a stopped pipe whose join is lost. An unrelated sync requires another attempt."""
    for _ in range(3):
        process = start_pipe(s.site.client)
        wait_until(lambda p=process: members() and is_idle(p), RECOVERY_S, "the pipe has joined")
        process.send_signal(signal.SIGSTOP)
        member, = members()
        wait_until(lambda m=member: is_logged(m), RECOVERY_S, "the join is in the log")
        s.lose_unsynced_record()
        s.site.wait_balanced()
        if not is_logged(member):
            return process
        process.kill()
        process.wait()
        wait_until(lambda: not members(), RECOVERY_S, "the pipe has left")
    return fail("the power cuts lost no join, so they prove nothing")


with scenario([]) as s:
    host = s.site.hosts[0]
    admin = Administrator(9092, host=host.name)
    assert_eq(0, admin.alter("", ("log.sync", SET, "false"), kind=BROKER))
    host.append("cluster/control", b"create in num.partitions=2\n")
    os.mkdir(host.path("topics/out"))
    # A group's first offsets are synced, which would also save the join.
    assert_eq(0, start_pipe(host, "--once").wait(RECOVERY_S))
    s.site.wait_healthy()
    wait_until(lambda: os.path.exists(s.site.client.path("groups/g")))
    survivor = lose_join()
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
