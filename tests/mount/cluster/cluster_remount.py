#!/usr/bin/env python3
# flags: slow
# A broker trusts its logs after kill -9, also in a new container, but not after its file system has
# failed and was mounted again.
import fcntl
import os
import struct
import subprocess

from hosts import enter_mount_namespace, release_other_cases
from t import CASE_DIR, allow_log, assert_eq, opened, run, skip, wait_until
from three import Cluster, Node

SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, struct.pack("I", 2)
DISTRUSTS = "not known to have stayed mounted"
RECORDS = b"record\n" * 1000


def unmount(path: str) -> bool:
    return not subprocess.run(["umount", path], stderr=subprocess.DEVNULL, check=False).returncode


def restart_in_a_container(node: Node) -> None:
    """A container sees its volume through a new bind mount."""
    node.kill()
    run("mount", "--bind", node.data, node.data, cwd="/")
    node.start()
    node.wait_ready()
    assert DISTRUSTS not in node.said()


def fail_and_remount(node: Node) -> None:
    with opened(node.data, os.O_RDONLY) as fd:
        node.kill()
        fcntl.ioctl(fd, SHUTDOWN, WITHOUT_FLUSH)
    wait_until(lambda: unmount(node.data) and not os.path.ismount(node.data), 30, "the unmount")
    run("mount", "-o", "loop", "image", node.data, cwd=CASE_DIR)
    node.start()
    node.wait_ready()


def check(cluster: Cluster) -> None:
    one, two, three = cluster
    os.mkdir(two.path("topics/t"))
    restart_in_a_container(one)
    two.append("cluster/control", b"reassign t 0 1,2,3\n")
    wait_until(lambda: two.status("t")[0]["leader"] == "1", 30, "broker 1 leads")
    cluster.wait_in_sync("t")
    three.stop()
    wait_until(lambda: two.status("t")[0]["isr"] == "1,2", 30, "the ISR shrinks")
    run("sync", "-f", one.data, cwd="/")
    two.append("topics/t/0", RECORDS)
    fail_and_remount(one)
    three.start()
    three.wait_ready()
    cluster.wait_in_sync("t")
    cluster.converge("t")
    assert_eq(RECORDS, one.read("topics/t/0"))
    assert DISTRUSTS in one.said()


if os.geteuid() or not os.path.isdir("/sys/fs/ext4"):
    skip("needs root, ext4 and sysfs")
# Another case that copied this mount into its namespace would keep the failed file system alive.
enter_mount_namespace()
release_other_cases()
allow_log("incomplete write")
run("mkdir data1 && truncate -s 1G image && mkfs.ext4 -q -J size=4 image && "
    "mount -o loop image data1 && rmdir data1/lost+found", cwd=CASE_DIR)
try:
    with Cluster("--set", "leader.rebalance.delay.ms=0") as brokers:
        check(brokers)
finally:
    while os.path.ismount(CASE_DIR + "/data1"):
        run("umount", "-l", "data1", cwd=CASE_DIR)
    os.unlink(CASE_DIR + "/image")
