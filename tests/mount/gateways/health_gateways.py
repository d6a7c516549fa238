#!/usr/bin/env python3
"""`health` reports a gateway that has died or hangs, but not one that was stopped."""
from beside import Beside
from health import await_clear, await_problem, matching
from openmetrics import read_metrics
from t import *


def await_reporting(kind, cnt):
    wait_until(lambda: read_metrics(MNT)[0][f'topicfs_gateways{{gateway="{kind}"}}'] == cnt, 30)


with Broker(), Beside("http") as hung:
    dead = Beside("kafka")
    with Beside("kafka"), Beside("http"):
        await_reporting("kafka", 2)
        await_reporting("http", 2)
    dead.kill()
    hung.process.send_signal(signal.SIGSTOP)
    await_problem("gateway-down", f"brokers/1/kafka:{dead.port}", "exited unexpectedly")
    await_problem("gateway-down", f"brokers/1/http:{hung.port}", "hangs")
    assert_eq(2, len(matching("gateway-down")), "the stopped gateways are no problem")
    hung.process.send_signal(signal.SIGCONT)
    with Beside("kafka"):
        await_clear("gateway-down")
