"""Quotas: the rate of a limited user, and the append latency of another user meanwhile."""
import contextlib
import http.client
import json
import os
import re
import shutil
import subprocess
import sys
import time

from sides import Failed, Mount

UID, RATE, SECONDS = 5001, 10 * 10**6, 10
LINE = "x" * 3999
PROBE_S = 8


def write(path, text):
    with open(path, "a", encoding="utf-8") as file:
        file.write(text)


def http_client(port, direction):
    """Runs as a program. It honors Retry-After, and prints the values that it consumes."""
    connection, offset = http.client.HTTPConnection("127.0.0.1", port), 0
    headers = {"Authorization": f"Bearer {UID}", "Content-Type": "text/plain"}
    path = "/api/v1/topics/limited/messages"
    while True:
        if direction == "produce":
            connection.request("POST", path, (LINE + "\n") * 64, headers)
        else:
            connection.request("GET", f"{path}?partition=0&offset={offset}", None, headers)
        response = connection.getresponse()
        body = response.read()
        if response.status == 429:
            time.sleep(int(response.headers["Retry-After"]))
        elif response.status >= 300:
            sys.exit(body.decode())
        elif direction == "consume":
            for message in json.loads(body)["messages"]:
                print(message["value"])
                offset += 1


class Scene:
    """A new broker with the limited user, and the processes around it."""

    def __init__(self, bench, preexec, stack):
        self.bench, self.preexec, self.stack = bench, preexec, stack
        mount = Mount(bench.broker_argv("quota-mnt", "quota-data"), bench.sub("quota-mnt"),
                      bench.sub("quota.log"))
        bench.mounts.append(mount)
        stack.callback(bench.mounts.remove, mount)
        mount.start()
        stack.callback(shutil.rmtree, bench.sub("quota-data"))
        stack.callback(mount.stop)
        self.dir, self.partition = mount.dir, f"{mount.dir}/topics/limited/0"
        os.mkdir(f"{self.dir}/topics/other")
        os.mkdir(f"{self.dir}/topics/limited")
        os.chown(f"{self.dir}/topics/limited", UID, UID)
        write(f"{self.dir}/cluster/quotas",
              f"user={UID} producer_byte_rate={RATE} consumer_byte_rate={RATE}\n")

    def start(self, *argv, **how):
        process = subprocess.Popen([str(arg) for arg in argv], preexec_fn=self.preexec, **how)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        return process

    def open(self, path, mode):
        return self.stack.enter_context(open(path, mode, buffering=0))

    def gateway(self, name):
        """Returns its port."""
        tokens = self.bench.sub("quota-tokens")
        with open(tokens, "w", encoding="utf-8") as file:
            file.write(f"{UID} {UID}:{UID}\n")
        os.chmod(tokens, 0o600)
        process = self.start(self.bench.broker_path, name, "--mount", self.dir, "--tokens", tokens,
                             "--listen", "127.0.0.1:0", stderr=subprocess.PIPE, text=True)
        return int(re.search(r":(\d+)/?$", process.stderr.readline().strip())[1])

    def start_client(self, way, direction, out):
        produces = direction == "produce"
        if way == "http":
            self.start(sys.executable, __file__, self.gateway("http"), direction, stdout=out)
        elif way == "kafka":
            source = produces and self.start("yes", LINE, stdout=subprocess.PIPE).stdout
            self.start("kcat", "-P" if produces else "-C", "-q", "-t", "limited", "-p", 0,
                       "-b", f"127.0.0.1:{self.gateway('kafka')}",
                       "-Xsecurity.protocol=SASL_PLAINTEXT", "-Xsasl.mechanism=PLAIN",
                       f"-Xsasl.username={UID}", f"-Xsasl.password={UID}",
                       *["-Xqueue.buffering.max.kbytes=20000"] * produces,
                       stdin=source or None, stdout=out)
        elif produces:
            self.start("yes", LINE, stdout=self.open(self.partition, "ab"), user=UID)
        else:
            self.start("cat", stdin=self.open(self.partition, "rb"), stdout=out, user=UID)

    def probe(self):
        return self.bench.client("append", "--path", f"{self.dir}/topics/other/0",
                                 "--seconds", PROBE_S)


@contextlib.contextmanager
def scene(bench, preexec):
    try:
        with contextlib.ExitStack() as stack:
            yield Scene(bench, preexec, stack)
    except OSError as why:
        raise Failed(str(why)) from why


def idle(bench, preexec):
    with scene(bench, preexec) as s:
        return s.probe()


def limited(bench, preexec, way, direction):
    """The rate counts the bytes of the values, from the start of the client."""
    with scene(bench, preexec) as s:
        received = bench.sub("quota-received")
        out = s.open(received, "wb")
        s.stack.callback(os.unlink, received)
        for _ in range(SECONDS * 2 if direction == "consume" else 0):
            write(s.partition, (LINE + "\n") * (RATE * 2 // 3 // len(LINE)))
        os.fsync(s.open(s.partition, "rb"))
        s.start_client(way, direction, out)
        start = time.monotonic()
        run = s.probe()
        time.sleep(max(start + SECONDS - time.monotonic(), 0))
        size = os.stat(s.partition if direction == "produce" else received).st_size
        share = 100 * size / (time.monotonic() - start) / RATE
    return run | {"share": share, "deviation": abs(share - 100)}


def rows(bench, preexec, Row, Metric):
    def row(way, direction):
        return Row(f"quota-{way}-{direction}", "quota",
                   {"topicfs": lambda: limited(bench, preexec, way, direction),
                    "idle": lambda: idle(bench, preexec)},
                   [Metric(f"{way}, {direction} at 10 MB/s: % of the limit", "share", ""),
                    Metric("  deviation in %", "deviation", "", limit=10),
                    Metric("  another user's append p99", "p99", "ns", under="idle", most=2)],
                   rounds=1)

    ways = ["mount", "http"] + (["kafka"] if shutil.which("kcat") else [])
    # Only root can act as a second user.
    return [row(way, direction) for way in ways for direction in ("produce", "consume")
            if not os.geteuid()]


if __name__ == "__main__":
    http_client(int(sys.argv[1]), sys.argv[2])
