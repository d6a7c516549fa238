#!/usr/bin/env python3
# flags: timeout=900 long=java-apps
# Flink's exactly-once sink stores each record once, although both the job and the transaction
# coordinator's broker are killed between a checkpoint and its commit. The job is restored from that
# checkpoint. Both of the sink's strategies for transactional IDs are tested.
import glob

from three import *
from clients import *
from java_apps import Program, compile_program, kafka_cluster
from kafka_inspection import Inspector

COUNT = 1500
FROZEN = r"frozen at checkpoint (\d+) after (\d+) records"


def open_transactions(gateways):
    def ask():
        lists = [Inspector(k.port).transactions(state_filters=["Ongoing"]) for k in gateways]
        return all(isinstance(found, list) for found in lists) and lists
    return [name for found in wait_until(ask, 60, "every gateway responds") for name, _ in found]


def check(naming):
    checkpoints = f"{CASE_DIR}/{naming}"
    argv = ("FlinkJob", c.servers, naming, naming, "file://" + checkpoints, str(COUNT))
    c.create(naming, 3)
    with Program(naming + "-first", "kafka-flink", *argv) as job:
        job.wait_for(lambda: re.search(FROZEN, job.output()), "the job freezes")
        number, written = re.search(FROZEN, job.output()).groups()
        pattern = f"{checkpoints}/*/chk-{number}/_metadata"
        job.wait_for(lambda: glob.glob(pattern), "the checkpoint is complete")
        assert len(c.lines(naming)) < int(written), "the checkpoint is not committed"
        assert open_transactions(c.gateways.values())
        lost = c.cluster[int(c.cluster[1].status("__consumer_offsets")[0]["leader"])]
        lost.kill()
    with Program(naming + "-restored", "kafka-flink", *argv,
                 "file://" + os.path.dirname(glob.glob(pattern)[0])) as job:
        job.finish()
    lost.start()
    lost.wait_ready()
    c.cluster.wait_in_sync(naming)
    c.cluster.wait_in_sync("__consumer_offsets")
    assert_eq(sorted(map(str, range(COUNT))), c.lines(naming))
    assert_eq([], open_transactions(c.gateways.values()))


allow_log(".")
compile_program("kafka_flink", "kafka-flink")
with kafka_cluster() as c:
    check("INCREMENTING")
    check("POOLING")
