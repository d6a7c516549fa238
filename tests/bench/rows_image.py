"""The container image: its size, the time until it serves clients, and its idle memory.

The measurement runs in a child, `rows_image.py BUILD_DIR WORK_DIR STARTS`, because it enters
namespaces of its own. Every start has an empty volume. A container is ready when the Kafka gateway
has answered a Metadata request and the HTTP gateway has listed the topics.
"""
import json
import os
import re
import socket
import statistics
import struct
import subprocess
import sys
import time

from sides import READY_LIMIT_S, Failed, call

ADDRESS = "10.89.0.200"
IDLE_S = 1
# Metadata version 1 for all topics, without a client ID.
METADATA = struct.pack(">ihhihi", 14, 3, 1, 1, -1, -1)
TOPICS = b"GET /api/v1/topics HTTP/1.0\r\n\r\n"


def ask(port, request):
    """Retries until the port accepts a connection, and returns the start of the response."""
    limit = time.monotonic() + READY_LIMIT_S
    while time.monotonic() < limit:
        try:
            with socket.create_connection((ADDRESS, port), 0.02) as connection:
                connection.settimeout(READY_LIMIT_S)
                connection.sendall(request)
                return connection.recv(4096)
        except OSError:
            time.sleep(0.001)
    sys.exit("nothing listens on port %d" % port)


def time_until_ready(*argv):
    """Connects only after podman has exited. An earlier ARP request would be retried after 1 s."""
    began = time.monotonic_ns()
    subprocess.run(["podman", *argv], stdout=subprocess.DEVNULL, check=True)
    if ADDRESS.encode() not in ask(9092, METADATA) or b" 200 " not in ask(8080, TOPICS):
        sys.exit("a gateway gave a wrong response")
    return time.monotonic_ns() - began


def memory_of(pids):
    """The sum of the proportional set sizes, which counts a shared page once."""
    total = 0
    for pid in pids:
        with open("/proc/%d/smaps_rollup" % pid) as text:
            total += int(re.search(r"^Pss: +(\d+)", text.read(), re.M)[1])
    return total


def measure(build, directory, starts):
    sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
    from containers import NETWORK, Podman

    started, whole = [], []
    with Podman(directory, build) as podman:
        options = (*podman.run_options, "--name=bench", "--network", NETWORK, "--ip", ADDRESS,
                   "--mac-address=02:00:00:00:00:01", "--env=TOPICFS_ANONYMOUS=true", podman.image)
        for _ in range(starts):
            podman("rm", "--all", "--force", "--volumes")
            whole.append(time_until_ready("run", "--detach", *options))
            podman("rm", "--all", "--force", "--volumes")
            podman("create", *options)
            podman("init", "bench")
            started.append(time_until_ready("start", "bench"))
        time.sleep(IDLE_S)
        return {"size": os.path.getsize(podman.archive), "ready": statistics.median(started),
                "run": statistics.median(whole), "memory": memory_of(podman.pids("bench"))}


def rows(bench, Row, Metric):
    def run():
        status, out, err = call([sys.executable, "-B", __file__, bench.build, bench.sub("image"),
                                 str(bench.starts)], 600)
        if status:
            raise Failed(err.strip().splitlines()[-1])
        return json.loads(out)
    return [Row("image", "image", {"topicfs": run}, [
        Metric("container image, uncompressed", "size", "MB", under=None, limit=40e6),
        Metric("  podman start until ready", "ready", "ns", under=None, limit=200e6),
        Metric("  podman run until ready", "run", "ns", under=None),
        Metric("  idle memory", "memory", "KiB", under=None, limit=30 << 10)], rounds=1)]


if __name__ == "__main__":
    print(json.dumps(measure(sys.argv[1], sys.argv[2], int(sys.argv[3]))))
