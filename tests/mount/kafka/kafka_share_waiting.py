#!/usr/bin/env python3
# A waiting ShareFetch takes no thread of the gateway, and each record ends the wait of one of them.
import concurrent.futures
import os

from backups import metric
from clients import Kafka
from share_client import Session, ShareClient
from t import Broker, append, assert_eq, make_topic, wait_until

CNT = 50


def thread_cnt() -> int:
    return len(os.listdir(f"/proc/{kafka.process.pid}/task"))


with Broker(), Kafka() as kafka, concurrent.futures.ThreadPoolExecutor(CNT) as pool:
    make_topic("t")
    assert_eq(0, ShareClient(kafka.port).configure("g", auto_offset_reset="earliest"))
    sessions = [Session(ShareClient(kafka.port), "g", f"m{i}", "t") for i in range(CNT)]
    before = thread_cnt()
    fetches = [pool.submit(s.fetch, 1, MaxWaitMs=60000) for s in sessions]
    wait_until(lambda: metric("kafka_fetches_waiting") == CNT)
    assert thread_cnt() <= before
    append("t/0", b"x\n" * CNT)
    assert_eq(list(range(CNT)), sorted(r.offset for f in fetches for r in f.result()))
    assert_eq(0, metric("kafka_fetches_waiting"))
