#!/usr/bin/env python3
# flags: alone timeout=180 long=containers
# Given /dev/fuse and SYS_ADMIN, the image mounts. A second container without capabilities appends
# through the shared mount, subject to the topic's permissions, also after a restart of the broker.
from container_checks import *
from t import *


def append_as(uid, line, check=True):
    return call("podman", "exec", "--interactive", f"--user={uid}", "application", "topicfs",
                "file", "/mnt/topicfs", "write", "topics/orders/0", stdin=line, check=check)


with case_podman() as podman:
    shared = podman.share("shared")
    options = ("--user=0", "--env=TOPICFS_MOUNT=/mnt/topicfs", "--env=TOPICFS_ANONYMOUS=true",
               "--device=/dev/fuse", "--volume=data:/data", f"--volume={shared}:/mnt:rshared")
    denied = podman.run(*options, podman.image, check=False)
    assert denied.returncode and b"SYS_ADMIN" in denied.stderr, denied.stderr

    podman.start("broker", *options, "--cap-add=SYS_ADMIN", podman.image)
    wait_for_gateways(podman, "broker")
    os.mkdir(f"{shared}/topicfs/topics/orders")
    os.chown(f"{shared}/topicfs/topics/orders", 2001, 2001)
    # The image has no shell, so an idle broker keeps this container running.
    podman.start("application", "--cap-drop=ALL", f"--volume={shared}:/mnt:rslave", podman.image,
                 "broker", "--data=/data")
    append_as(2001, b"one\n")
    denied = append_as(2002, b"not allowed\n", check=False)
    assert denied.returncode and b"ermission" in denied.stderr, denied.stderr
    assert_consumes(podman.address("broker"), "orders", ["one"])

    assert_eq(0, podman.stop("broker"))
    # Only the links that protect the mount point remain.
    assert all(entry.is_symlink() and not os.path.exists(entry)
               for entry in os.scandir(f"{shared}/topicfs")), "the mount is removed"
    podman("start", "broker")
    wait_for_gateways(podman, "broker", 2)
    append_as(2001, b"two\n")

    # A killed container leaves a stale mount, which the next start replaces.
    podman("kill", "broker")
    podman("wait", "broker")
    podman("start", "broker")
    wait_for_gateways(podman, "broker", 3)
    append_as(2001, b"three\n")
    assert_consumes(podman.address("broker"), "orders", ["one", "two", "three"])
    assert_eq(0, podman.stop("broker"))
