"""Restart benchmarks: the latency of an append during which the broker process is replaced."""
import os
import random
import signal
import subprocess
import sys
import time

from sides import READY_LIMIT_S, Failed, die_with_parent, touch

RESTARTS = 100
GAP_S = 0.05  # minimum time between restarts, so that the previous one has finished

# Appends until its input ends, then prints the start time and duration of each slow append.
WRITER = """
import os, select, sys, time
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND)
line = b"x" * 99 + b"\\n"
long = []
print(flush=True)
while True:
    for _ in range(20):
        began = time.monotonic_ns()
        assert os.write(fd, line) == len(line)
        took = time.monotonic_ns() - began
        if took > 1000000:
            long.append((began, took))
    if select.select([0], [], [], 0.0005)[0]:
        break
for began, took in long:
    print(began, took)
"""


def server_of(pid):
    """Returns the broker process, which is the supervisor's child."""
    with open("/proc/%d/task/%d/children" % (pid, pid)) as children:
        return int((children.read().split() or [0])[0])


def kill(side):
    killed = server_of(side.mount.proc.pid)
    os.kill(killed, signal.SIGKILL)
    limit = time.monotonic() + READY_LIMIT_S
    while server_of(side.mount.proc.pid) in (0, killed):
        if time.monotonic() > limit:
            raise Failed("no other broker took over")
        time.sleep(0.001)
    # Killing a broker that is still starting would measure the supervisor's backoff.
    touch(["cat", os.path.join(side.mount.dir, "cluster", "controller")])


def reload(side):
    touch([side.mount.argv[0], "reload", side.mount.dir])


def pauses(begins, printed):
    """Returns, for each restart, the longest append that was in flight or started after it."""
    longest = [0] * len(begins)
    for line in printed.splitlines():
        began, took = map(int, line.split())
        for i, begin in enumerate(begins):
            if began + took > begin and (i + 1 == len(begins) or began < begins[i + 1]):
                longest[i] = max(longest[i], took)
    return sorted(longest)


def arm(bench, restart):
    def run():
        side = bench.sides["topicfs"]
        side.check()
        pattern = side.fresh()
        begins = []
        writer = subprocess.Popen([sys.executable, "-c", WRITER, pattern.replace("{}", "0")],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                  preexec_fn=die_with_parent)
        try:
            writer.stdout.readline()
            for _ in range(RESTARTS):
                time.sleep(GAP_S * (1 + random.random()))
                begins.append(time.monotonic_ns())
                restart(side)
            time.sleep(GAP_S)
            printed = writer.communicate("", READY_LIMIT_S)[0]
        finally:
            writer.kill()
            writer.wait()
            side.drop(pattern)
        if writer.returncode:
            raise Failed("an append failed")
        longest = pauses(begins, printed)
        return {"pause_p50": longest[RESTARTS // 2], "pause_p99": longest[RESTARTS * 99 // 100 - 1]}
    return run


def rows(bench, Row, Metric):
    return [Row("restart-" + name, "restart", {"topicfs": arm(bench, restart)}, [
                Metric(f"append during a {name}, p50", "pause_p50", "ns", under=None),
                Metric(f"append during a {name}, p99", "pause_p99", "ns", under=None, limit=limit)],
                rounds=1)
            for name, restart, limit in (("reload", reload, 50e6), ("kill", kill, None))]
