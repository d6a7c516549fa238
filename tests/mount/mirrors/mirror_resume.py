#!/usr/bin/env python3
# flags: timeout=900 long=java-mirrors
# Programs that have read from Apache Kafka continue on topicfs, and miss nothing: Flink
# from its checkpoint, Quix Streams from a changelog that ends with a skip, a share group from its
# start offset, and a Java consumer whose commit has a leader epoch far above the local one.
import glob

from apache_source import *
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType
from java_apps import Program, compile_program
from kafka import KafkaAdminClient, TopicPartition as Place

STEP, EPOCH = 100, 20
CHECKPOINTS = CASE_DIR + "/checkpoints"


class Quix(Program):
    def command(self, jars):
        return ["env", f"PYTHONPATH={SOURCE}/build/{jars}", sys.executable, "-P",
                LIB + "/moving_quix.py"]


def feed(cluster, step):
    """The input has aborted records, and ends with a marker."""
    producer = cluster.producer({"transactional.id": "feeder"})
    producer.init_transactions(LIMIT_S)
    for prefix, end in ("aborted", producer.abort_transaction), ("", producer.commit_transaction):
        producer.begin_transaction()
        for i in range(step * STEP, (step + 1) * STEP):
            producer.produce("in", f"{prefix}{i}", "key")
        assert_eq(0, producer.flush(LIMIT_S))
        end(LIMIT_S)


def wait_numbered(program, cluster, name, steps):
    program.wait_for(lambda: len(cluster.records(name)) >= steps * STEP, f"{name} is complete")
    assert_eq([f"{i} {i}" for i in range(steps * STEP)], cluster.values(name), name)


def last_checkpoint():
    paths = glob.glob(CHECKPOINTS + "/*/chk-*/_metadata")
    return os.path.dirname(max(paths, key=os.path.getmtime))


def run_quix(cluster, state, steps):
    with Quix(state, "quix", cluster.address, state) as app:
        wait_numbered(app, cluster, "counted", steps)
        app.process.terminate()
        app.finish()


def raise_epoch():
    with contextlib.closing(KafkaAdminClient(bootstrap_servers=old.address)) as admin:
        for i in range(EPOCH + 1):
            broker = 1 + i % 2
            admin.alter_partition_reassignments({Place("in", 0): [broker]})
            old.retry(lambda: old.partitions("in")[0].replicas == [broker], "the partition moves")


def consume(cluster, step):
    lines = cluster.tool("consumer.ConsoleConsumer", f"--topic in --max-messages {STEP} --group "
                         "java --from-beginning --isolation-level read_committed")
    assert_eq([str(i) for i in range(step * STEP, (step + 1) * STEP)], lines.split())


def work(cluster, start, end):
    """Adds the last STEP of these jobs, and processes all of them."""
    cluster.write("jobs", range(end - STEP, end))
    lines = cluster.tool("consumer.ConsoleShareConsumer",
                         f"--topic jobs --group workers --max-messages {end - start}")
    assert_eq(list(range(start, end)), sorted(map(int, lines.split())))


def share():
    """Returns the share group's start offset, which Kafka stores one acknowledgement late."""
    change = ConfigResource(ResourceType.GROUP, "workers", incremental_configs=[
        ConfigEntry("share.auto.offset.reset", "earliest",
                    incremental_operation=AlterConfigOpType.SET)])
    old.admin.incremental_alter_configs([change])[change].result()
    for start in 0, STEP:
        work(old, start, start + STEP)
    table = old.tool("consumer.group.ShareGroupCommand", "--describe --group workers")
    print(table)
    return int(re.search(r"(?m)^workers +jobs +0 +(\d+)", table)[1])


allow_log(".")
compile_program("mirror_resume", "kafka-flink")
with Site("new", 3) as new:
    with Apache("kafka-java", 2) as old:
        for topic_name in "in", "out", "counted", "jobs":
            old.create(topic_name)
        link = new.link(old, "topics=.*", "groups=.*", "sync.interval.ms=500")
        link.wait_state("in", "mirroring")
        raise_epoch()
        feed(old, 0)
        consume(old, 0)
        assert old.committed("java", "in")[0].leader_epoch >= EPOCH
        start = share()
        assert start >= STEP, start
        run_quix(old, "quix-before", 1)
        # The last checkpoint usually names the transaction that Kafka has just committed, so the
        # restored job asks topicfs to commit it again.
        with Program("flink-before", "kafka-flink", "MovingJob", old.address,
                     "file://" + CHECKPOINTS) as job:
            wait_numbered(job, old, "out", 1)
        feed(old, 1)
        wait_equal(old, link, "in", "out", "counted")
        assert "group=workers type=queue" in report_of(link, "check")
        report_of(link, "promote all")

    here = Client(new.address)
    assert_eq(start, int(new.any.read("groups/workers/offsets/jobs/0").split()[0]))
    work(here, start, 3 * STEP)
    consume(here, 1)
    changelog, = (name for name in os.listdir(new.any.path("topics")) if "changelog" in name)
    assert here.records(changelog)[-1][1] < here.offsets(changelog)[0] - 1
    run_quix(here, "quix-after", 2)
    with Program("flink-after", "kafka-flink", "MovingJob", new.address,
                 "file://" + CHECKPOINTS + "-after", "file://" + last_checkpoint()) as job:
        feed(here, 2)
        wait_numbered(job, here, "out", 3)
    consume(here, 2)
