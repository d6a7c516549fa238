"""Benchmarks of replication between two brokers with a round trip of 40 ms. They need root.

Each broker has its own network namespace with a TUN device. Run as a program, this file carries the
IP packets between the two devices, so TCP itself sees the delay. The producer is next to the
leader. The reference sends the same requests across the link to a server that discards them."""
import collections
import concurrent.futures
import contextlib
import ctypes
import fcntl
import itertools
import json
import os
import random
import select
import shutil
import socket
import struct
import subprocess
import sys
import threading
import time

from sides import MOUNTS, TOUCH_LIMIT_S, Failed, Mount, call, die_with_parent, touch
from waits import Changes

DELAY_S = 0.020  # each way
FAST, SLOW = 125e6, 12.5e6  # bytes per second
MTU = 32000  # large packets leave the CPU time to the brokers
WARM_S, RUN_S, LIMIT_S = 0.7, 1.5, 30
CLONE_NEWNET, TUNSETIFF, IFF_TUN_NO_PI = 0x40000000, 0x400454CA, 0x1001
KAFKA = ("127.0.0.1", 9092)


def carry(rate, delay_us, one, other):
    queues = {one: collections.deque(), other: collections.deque()}  # by receiver
    while True:
        due = [queue[0][0] for queue in queues.values() if queue]
        wait_s = max(min(due) - time.monotonic(), 0) if due else None
        for fd in select.select(list(queues), [], [], wait_s)[0]:
            packet, queue = os.read(fd, MTU), queues[one + other - fd]
            start = max(time.monotonic() + delay_us / 1e6, queue[-1][0] if queue else 0)
            queue.append((start + len(packet) / rate, packet))
        for fd, queue in queues.items():
            while queue and queue[0][0] <= time.monotonic():
                os.write(fd, queue.popleft()[1])


class Host:
    """A network namespace, which belongs to one thread."""

    def __init__(self, stack, number):
        self.address = f"10.0.0.{number}"
        self.thread = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
        self.tun = self.run(self.set_up)
        stack.callback(os.close, self.tun)

    def run(self, function, *args):
        return self.thread.submit(function, *args).result()

    def set_up(self):
        if not shutil.which("ip") or ctypes.CDLL(None).unshare(CLONE_NEWNET):
            raise Failed("a network namespace requires root and iproute2")
        tun = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", b"wan", IFF_TUN_NO_PI))
        subprocess.run(["ip", "-batch", "-"], check=True, text=True, input=(
            f"link set lo up\naddress add {self.address}/24 dev wan\n"
            f"link set wan mtu {MTU} txqueuelen 10000 up\n"))
        return tun


def link(stack, rate, delay_s=DELAY_S):
    hosts = {number: Host(stack, number) for number in (1, 2)}
    fds = [host.tun for host in hosts.values()]
    carrier = stack.enter_context(subprocess.Popen(
        [sys.executable, __file__, *map(str, [int(rate), round(delay_s * 1e6), *fds])],
        pass_fds=fds, preexec_fn=die_with_parent))
    stack.callback(carrier.kill)
    return hosts


def sized(data):
    return struct.pack(">i", len(data)) + data


def varint(number):
    number, out = number << 1, b""
    while number > 127:
        number, out = number >> 7, out + bytes([number & 127 | 128])
    return out + bytes([number])


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def produce_request(cnt, producer=-1, sequence=-1):
    """Version 3 with acks=all, for partition 0 of the topic t. The records are JSON orders."""
    rnd, now_ms, records = random.Random(1), int(time.time() * 1000), []
    for i in range(cnt):
        value = json.dumps({"order": i, "customer": rnd.randrange(10**6), "items": [
            {"sku": rnd.randrange(10**4), "cents": rnd.randrange(10**4), "state": "reserved"}
            for _ in range(16 if cnt > 1 else 1)]}).encode()
        record = b"\0\0" + varint(i) + b"\1" + varint(len(value)) + value + b"\0"
        records.append(varint(len(record)) + record)
    body = struct.pack(">hiqqqhii", 0, cnt - 1, now_ms, now_ms, producer, min(producer, 0),
                       sequence, cnt) + b"".join(records)
    batch = bytes(8) + sized(struct.pack(">ibI", -1, 2, crc32c(body)) + body)
    return sized(struct.pack(">hhihhhiih1sii", 0, 3, 1, 0, -1, -1, 30000, 1, 1, b"t", 1, 0) +
                 sized(batch))


def receive(stream):
    return stream.read(int.from_bytes(stream.read(4), "big"))


def pump(client, requests, depth):
    """Keeps `depth` requests in flight, and counts the responses after the warm-up."""
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    times = []
    with client.makefile("rb") as responses:
        for i, request in enumerate(requests, 1):
            client.sendall(request)
            if i < depth:
                continue
            if receive(responses)[-22:-20] != bytes(2):
                raise Failed("a request failed")
            times.append(time.monotonic())
            if times[-1] > times[0] + WARM_S + RUN_S:
                break
    times = [at for at in times if at >= times[0] + WARM_S]
    if len(times) < 2:
        raise Failed("the requests stalled")
    return {"ops": len(times) - 1, "bytes": (len(times) - 1) * len(request),
            "seconds": times[-1] - times[0]}


def discard(server):
    with contextlib.suppress(OSError), server.accept()[0] as peer, peer.makefile("rb") as requests:
        peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while receive(requests):
            peer.sendall(sized(bytes(22)))


def reference(rate, cnt, depth):
    with contextlib.ExitStack() as stack:
        near, far = link(stack, rate).values()
        server = stack.enter_context(far.run(socket.create_server, (far.address, 0)))
        threading.Thread(target=discard, args=[server], daemon=True).start()
        with near.run(socket.create_connection, server.getsockname(), LIMIT_S) as client:
            return pump(client, itertools.repeat(produce_request(cnt)), depth)


def start_brokers(bench, stack, hosts, has_racks):
    stack.callback(shutil.rmtree, bench.sub("wan"), ignore_errors=True)
    os.mkdir(bench.sub("wan"))
    certs, nodes = bench.sub("wan/certs"), []
    members = [f"{number}@{host.address}" for number, host in hosts.items()]
    touch([bench.broker_path, "cert", certs, *members])
    for number, host in hosts.items():
        node = Mount(bench.broker_argv(f"wan/{number}", f"wan/data{number}") + [
            "--node", str(number), "--listen", f"{host.address}:9311", "--certs", certs,
            "--cluster", ",".join(f"{member}:9311" for member in members),
            "--kafka", "%s:%d" % KAFKA, *(["--rack", str(number)] if has_racks else [])],
            bench.sub(f"wan/{number}"), bench.sub(f"wan{number}.log"))
        nodes.append(node)
        MOUNTS.append(node)
        stack.callback(MOUNTS.remove, node)
        stack.callback(node.stop)
        host.run(node.spawn)
    for node in nodes:
        node.wait_ready()
    return nodes


def connect_to_leader(hosts, node):
    topic, limit = f"{node.dir}/topics/t", time.monotonic() + LIMIT_S
    touch(["mkdir", topic])
    with Changes() as changes:
        while time.monotonic() < limit:
            words = call(["cat", f"{topic}/status"], TOUCH_LIMIT_S)[1].split()
            status = dict(word.split("=", 1) for word in words)
            if "," in status.get("isr", ""):
                with contextlib.suppress(ConnectionRefusedError):
                    leader = hosts[int(status["leader"])]
                    return leader.run(socket.create_connection, KAFKA, LIMIT_S)
            changes.wait([node.proc.pid], 0.05)
    raise Failed("the topic does not have two in-sync replicas")


def idempotent_requests(client, cnt):
    client.sendall(sized(struct.pack(">hhihhi", 22, 0, 1, 0, -1, 60000)))
    with client.makefile("rb") as responses:
        error, producer = struct.unpack_from(">hq", receive(responses), 8)
    if error:
        raise Failed(f"InitProducerId failed with error {error}")
    return (produce_request(cnt, producer, sequence) for sequence in itertools.count(0, cnt))


def replicated(bench, rate, cnt, depth, has_racks=False, is_idempotent=False):
    with contextlib.ExitStack() as stack:
        hosts = link(stack, rate)
        nodes = start_brokers(bench, stack, hosts, has_racks)
        with connect_to_leader(hosts, nodes[1]) as client:
            requests = (idempotent_requests(client, cnt) if is_idempotent
                        else itertools.repeat(produce_request(cnt)))
            return pump(client, requests, depth) | {"rss": max(node.rss_kib() for node in nodes)}


def rows(bench, Row, Metric):
    def guarded(function, *args, **how):
        try:
            return function(*args, **how)
        except OSError as why:
            raise Failed(str(why)) from None

    def row(key, load, metrics, rounds=2, **how):
        return Row(key, "wan", {"topicfs": lambda: guarded(replicated, bench, *load, **how),
                                "TCP": lambda: guarded(reference, *load)}, metrics, rounds=rounds)

    def against_tcp(title, metric, unit):
        return Metric("40 ms: " + title, metric, unit, under="TCP")

    memory = Metric("  RSS of broker and gateway", "rss", "KiB")
    return [
        row("wan-bulk", (FAST, 128, 96),
            [against_tcp("one partition, 1 Gbit/s", "bytes", "MB/s"), memory], rounds=3),
        row("wan-small", (FAST, 1, 100),
            [against_tcp("100 small batches in flight", "rate", "/s")]),
        row("wan-idempotent", (FAST, 1, 5),
            [against_tcp("5 idempotent batches in flight", "rate", "/s")], is_idempotent=True),
        row("wan-racks", (SLOW, 128, 64),
            [against_tcp("JSON between racks, 100 Mbit/s", "bytes", "MB/s"), memory],
            has_racks=True)]


if __name__ == "__main__":
    carry(*map(int, sys.argv[1:]))
