"""The latency of six kinds of calls while one of three brokers is slow.

The data is in memory, and slow_drive.c delays each sync, by 1 ms on a healthy drive. Each run
measures a new cluster without the fault, and then with it. The clients use another broker."""
import contextlib
import json
import mmap
import os
import pathlib
import random
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

from results import Metric, Row
from rows_cluster import NODES, Cluster
from sides import TOUCH_LIMIT_S, Failed, Mount, call, die_with_parent, touch

MS = 10**6
HEALTHY_NS, FAULT_NS = 5000 * MS, 9000 * MS
CLIENTS = {"kafka": "Kafka", "post": "HTTP", "close": "close()", "commit": "offset commit",
           "renewal": "lease renewal", "transaction": "transaction"}

Figures = dict[str, float]


class Machine:
    """A broker and its drive."""

    def __init__(self, node: Mount, library: str) -> None:
        self.node = node
        path = pathlib.Path(node.dir + "-drive")
        path.write_bytes(bytes(24))
        with path.open("r+b") as file:
            self.drive = mmap.mmap(file.fileno(), 0)
        self.slow_down(1)
        node.argv[:0] = ["env", f"LD_PRELOAD={library}", f"TOPICFS_DRIVE={path}"]

    def slow_down(self, sync_ms: int) -> None:
        struct.pack_into("q", self.drive, 0, sync_ms * MS)

    def stall(self, ms: int, stalls_all: bool = False) -> None:
        end = time.monotonic_ns() + ms * MS
        struct.pack_into("qq", self.drive, 8, end, end if stalls_all else 0)

    def pause(self) -> None:
        pids = self.node.pids()
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        time.sleep(2)
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def stall_in_turn(machines: list[Machine]) -> None:
    end = time.monotonic_ns() + FAULT_NS
    while time.monotonic_ns() < end:
        random.choice(machines).stall(100)
        time.sleep(random.uniform(0.6, 1.4))


# Each takes the machines, of which the first is the slow one.
FAULTS: dict[str, Callable[[list[Machine]], None]] = {
    "50ms": lambda machines: machines[0].slow_down(50),
    "500ms": lambda machines: machines[0].slow_down(500),
    "stall": lambda machines: machines[0].stall(2000),
    "turns": stall_in_turn,
    "pause": lambda machines: machines[0].pause(),
    "freeze": lambda machines: machines[0].stall(2000, stalls_all=True)}


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return f"127.0.0.1:{server.getsockname()[1]}"


@contextlib.contextmanager
def started_cluster(bench: Any, addresses: dict[int, list[str]]
                    ) -> Iterator[tuple[Cluster, dict[int, Machine]]]:
    with tempfile.TemporaryDirectory(dir="/dev/shm") as home:
        cluster = Cluster(bench, f"{home}/slow", options=lambda n: [
            "--kafka", addresses[n][0], "--http", addresses[n][1], "--set", "io.refuse=io_uring"])
        machines = {n: Machine(node, f"{bench.build}/tests/bench/slow_drive.so")
                    for n, node in cluster.nodes.items()}
        try:
            cluster.start()
            touch(["sh", "-ec", 'cd "$0"; mkdir topics/input topics/jobs groups/first; '
                   "echo create t num.partitions=3 >cluster/control", cluster.nodes[1].dir])
            cluster.wait_in_sync("t")
            yield cluster, machines
        finally:
            for machine in machines.values():
                machine.slow_down(1)
            cluster.close()


def choose(cluster: Cluster, role: str) -> int:
    """A follower or leader is neither the controller nor the coordinator."""
    node = cluster.nodes[1]
    text = call(["cat", f"{node.dir}/cluster/controller"], TOUCH_LIMIT_S)[1]
    roles = {"controller": int(text.split()[0].removeprefix("id=")),
             "coordinator": int(cluster.status(node, "__consumer_offsets")[0]["leader"])}
    return roles.get(role) or max(set(NODES) - set(roles.values()))


def figures_of(waits: dict[str, list[int]]) -> Figures:
    return {f"{kind}_{name}": sorted(times)[int((len(times) - 1) * share)]
            for kind, times in waits.items()
            for name, share in (("p95", 0.95), ("p99", 0.99), ("max", 1))}


def start_client(bench: Any, stack: contextlib.ExitStack, *args: str) -> subprocess.Popen[str]:
    client = stack.enter_context(subprocess.Popen(
        [sys.executable, pathlib.Path(__file__).with_name("slow_clients.py"), *args],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
        env=os.environ | {"PYTHONPATH": f"{bench.build}/kafka-clients"},
        preexec_fn=die_with_parent))
    stack.callback(client.kill)
    if not client.stdout or not client.stdout.readline():
        raise Failed(f"{args[0]}: {client.communicate()[1].strip()[-200:]}")
    return client


def run(bench: Any, fault: str, role: str) -> dict[str, Figures]:
    addresses = {n: [free_address(), free_address()] for n in NODES}
    with started_cluster(bench, addresses) as (cluster, machines), contextlib.ExitStack() as stack:
        slow = choose(cluster, role)
        used = slow % len(NODES) + 1
        partitions = [p["partition"] for p in cluster.status(cluster.nodes[used], "t")
                      if role != "follower" or int(p["leader"]) != slow]
        clients = {kind: start_client(bench, stack, kind, cluster.nodes[used].dir, *addresses[used],
                                      *partitions) for kind in CLIENTS}
        middle = time.monotonic_ns() + HEALTHY_NS
        # The clients are staggered, so that they do not wait for each other's CPU time.
        for i, client in enumerate(clients.values()):
            print(middle - HEALTHY_NS + 3 * i * MS, middle + FAULT_NS, file=client.stdin,
                  flush=True)
        time.sleep((middle - time.monotonic_ns()) / 1e9)
        FAULTS[fault]([machines.pop(slow), *machines.values()])
        waits = {}
        for kind, client in clients.items():
            out, err = client.communicate(timeout=300)
            if client.returncode:
                raise Failed(f"{kind}: {err.strip()[-200:]}")
            waits[kind] = json.loads(out)
    healthy = figures_of({kind: [ns for due, ns in calls if due < middle - 100 * MS]
                          for kind, calls in waits.items()})
    faulty = figures_of({kind: [ns for due, ns in calls if due >= middle]
                         for kind, calls in waits.items()})
    more = {f"{kind}_more": max(faulty[f"{kind}_p99"] - healthy[f"{kind}_p99"], 0)
            for kind in CLIENTS}
    return {"topicfs": faulty | more, "healthy": healthy}


def row(bench: Any, fault: str, role: str, has_target: bool = True) -> Row:
    results: dict[str, Figures] = {}

    def take(side: str) -> Figures:
        """One run serves both arms."""
        if side not in results:
            results.update(run(bench, fault, role))
        return results.pop(side)

    metrics = []
    for kind, title in CLIENTS.items():
        metrics += [
            Metric(f"{fault}, {role}: {title}, p95", f"{kind}_p95", "ns", under="healthy",
                   most=2 if has_target else None),
            Metric("  longest wait", f"{kind}_max", "ns", under=None,
                   limit=500 * MS if has_target else None),
            Metric("  increase of the p99", f"{kind}_more", "ns", under=None,
                   limit=25 * MS if has_target and fault != "pause" else None)]
    arms = {"topicfs": lambda: take("topicfs"), "healthy": lambda: take("healthy")}
    return Row(f"slow-{fault}-{role}", "slow", arms, metrics, rounds=3, is_reported=True)


def rows(bench: Any) -> list[Row]:
    return [*(row(bench, fault, role) for fault in ("50ms", "500ms", "stall")
              for role in ("leader", "controller", "coordinator")),
            row(bench, "turns", "leader"), row(bench, "pause", "follower"),
            row(bench, "pause", "leader", has_target=False),
            row(bench, "pause", "controller", has_target=False),
            row(bench, "freeze", "leader", has_target=False)]
