#!/usr/bin/env python3
# flags: slow waits
"""`health` reports a gateway that has died or hangs, but not one that was stopped."""
import ctypes
import pathlib

from beside import Beside
from health import await_clear, await_problem, matching
from openmetrics import read_metrics
from t import *

PTRACE_ATTACH, PTRACE_DETACH, WAIT_ALL = 16, 17, 0x40000000
ptrace = ctypes.CDLL(None).ptrace


def await_reporting(kind, cnt):
    wait_until(lambda: read_metrics(MNT)[0][f'topicfs_gateways{{gateway="{kind}"}}'] == cnt, 30)


@contextlib.contextmanager
def stopped_loop(gateway):
    """Stops the gateway's event loops, but none of its other threads."""
    tasks = pathlib.Path(f"/proc/{gateway.process.pid}/task")
    loops = [int(task.name) for task in tasks.iterdir()
             if name_of_process(task.name) == "kafka-loop"]
    assert loops
    for loop in loops:
        if ptrace(PTRACE_ATTACH, loop, None, None):
            skip("ptrace is not permitted")
        os.waitpid(loop, WAIT_ALL)
    try:
        yield
    finally:
        for loop in loops:
            ptrace(PTRACE_DETACH, loop, None, None)


with Broker(), Beside("http") as hung, Beside("kafka") as stalled:
    dead = Beside("kafka")
    with Beside("kafka"), Beside("http"):
        await_reporting("kafka", 3)
        await_reporting("http", 2)
    dead.kill()
    hung.process.send_signal(signal.SIGSTOP)
    with stopped_loop(stalled):
        await_problem("gateway-down", f"brokers/1/kafka:{dead.port}", "exited unexpectedly")
        await_problem("gateway-down", f"brokers/1/http:{hung.port}", "hangs")
        await_problem("gateway-down", f"brokers/1/kafka:{stalled.port}", "hangs")
        assert_eq(3, len(matching("gateway-down")), "the stopped gateways are no problem")
    hung.process.send_signal(signal.SIGCONT)
    with Beside("kafka"):
        await_clear("gateway-down")
