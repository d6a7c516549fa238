#!/usr/bin/env python3
# flags: slow waits timeout=600 repeat=slow-drives
"""On slow drives, no restart, failover or command makes the loop of a cluster's broker wait for the
syncs of many partitions in series."""
from gated import GATED
from slow_drive import *

values = []


def write(value):
    write_all(cluster[1].mnt, "t", value)
    values.append(value)


def settle(cnt=3):
    wait_until(lambda: all(len(part["isr"].split(",")) == len(part["replicas"].split(",")) == cnt
                           and "state" not in part
                           for node in cluster for part in node.status("t")) or pause(0.2),
               LIMIT_S, f"{cnt} replicas are in sync")


def resize(factor):
    cluster[1].append("topics/t/config", b"replication.factor=%d\n" % factor)


def is_deleted(cnt):
    return sum(len(glob.glob(f"{node.data}/t-*[0-9]")) for node in cluster) == cnt * WIDTH


def check_restart(name, restart):
    write("journaled")
    with step(name):
        restart(cluster[3])
        settle()
        assert_values(cluster[3].mnt, "t", values)


def restart_all(_):
    kill_together(*cluster)
    for node in cluster:
        node.start()
    for node in cluster:
        node.wait_ready()


def restart_controller(_):
    cluster[int(re.search(rb"id=(\d)", cluster[1].read("cluster/controller"))[1])].restart(True)


def check_moves():
    write("journaled")
    with step("moving away and back"):
        resize(2)
        settle(2)
        resize(3)
        settle()
        assert_values(cluster[3].mnt, "t", values)
    with step("delete-records"):
        control(cluster[1].mnt, *(f"delete-records t {i} 1" for i in range(0, WIDTH, 40)))
        cluster[1].append("topics/t/config", b"segment.bytes=1024\n")
    with step("retention"):
        write("x" * 1100)
        write("last")
        cluster[1].append("topics/t/config", b"retention.bytes=1\n")
        wait_until(lambda: all(int(part["start"]) > 1 for part in cluster[1].status("t"))
                   or pause(0.2), LIMIT_S, "the first segments are deleted")
    with step("moving away"):
        resize(2)
        settle(2)
        wait_until(lambda: is_deleted(2) or pause(0.2), LIMIT_S, "the replicas are deleted")
    # The replicas that start in one round share their syncs, so the count varies with the load.
    with step("copying logs whose start was deleted", SERIAL_MAX + WIDTH // 3):
        resize(3)
        settle()


def check_commands():
    with step("commands"):
        control(cluster[1].mnt, "prefer all", "elect all", "rebalance", "flush", "spread",
                "prepare-stop force", "prepare-stop cancel", "set log.retention.ms=1d")
        settle()
    with step("deleting, restoring and purging"):
        os.rmdir(cluster[1].path("topics/t"))
        control(cluster[1].mnt, "restore " + os.listdir(cluster[1].path("trash/topics"))[0])
        write("restored")
        os.rmdir(cluster[1].path("topics/t"))
        control(cluster[1].mnt, "purge all")
        wait_until(lambda: is_deleted(0) or pause(0.2), LIMIT_S, "the partitions are deleted")


cluster = Cluster(*OPTIONS, "--set", "log.retention.check.interval.ms=1s")
for member in cluster:
    member.argv[0] = GATED
with cluster:
    with step("the first write"):
        control(cluster[1].mnt, f"create t num.partitions={WIDTH}")
        write("first")
        settle()
    check_restart("a reload", Node.reload)
    check_restart("a crash", lambda node: crash(node.pid, node.log))
    check_restart("a stop", Node.restart)
    check_restart("a crash of the controller", restart_controller)
    check_restart("a crash of all brokers", restart_all)
    check_moves()
    check_commands()
