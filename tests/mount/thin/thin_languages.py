#!/usr/bin/env python3
# flags: slow timeout=400
"""The workers of the page "From your language" pass their kill test on a thin mount in another
network namespace. A mount that stays offline loses its leases, and recovers by itself."""

import os
import signal

from hosts import command, enter_mount_namespace, release_other_cases
from language_workers import check_languages
from links import enter_network
from queues import depth, make_queue
from t import MNT, allow_log, append, assert_eq, group, make_topic, opened, wait_until
from thin import Gateway, ThinMount, gateway_options
from three import Cluster

SERVER, CLIENT = "10.78.0.1", "10.78.0.2"


def create_network():
    enter_network()
    enter_mount_namespace()
    release_other_cases()
    command("mount -t tmpfs tmpfs /run")
    command("ip netns add laptop")
    command("ip link add server up type veth peer name client netns laptop")
    command(f"ip address add {SERVER}/24 dev server")
    command(f"ip -n laptop address add {CLIENT}/24 dev client")
    command("ip -n laptop link set client up")


def lose_network():
    make_topic("t")
    make_queue("q", "lease.ms=1h", "session.timeout.ms=5000")
    append("t/0", b"job\n")
    with opened(group("q/topics/t"), os.O_RDONLY) as fd:
        assert_eq(b"job\n", os.read(fd, 99))
        assert_eq({"leased": 1}, depth("q", broker.mnt))
        command("ip -n laptop link set client down")
        wait_until(lambda: depth("q", broker.mnt) == {"available": 1}, 30, "the lease ends")
        command("ip -n laptop link set client up")
        assert_eq(b"job\n", os.read(fd, 99))


def kill(victim):
    if victim == 1:
        pid = broker.pid
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: broker.pid not in (pid, broker.process.pid))
    elif victim == 2:
        gateway.kill()
        gateway.start()


create_network()
gateway_options(SERVER)
allow_log("was killed by signal 9")
with Cluster(nodes=(1,), listed=(1,)) as cluster:
    broker = cluster[1]
    with Gateway("--idle-timeout", "10", data=broker.data, listen=SERVER + ":8443") as gateway:
        mount = ThinMount("laptop", gateway.url, "--mount", MNT)
        mount.mnt, mount.argv = MNT, ["nsenter", "--net=/run/netns/laptop", *mount.argv]
        with mount:
            lose_network()
            check_languages(kill, jobs=30)
