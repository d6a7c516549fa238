#!/usr/bin/env python3
# flags: slow timeout=180 repeat=limits
# A single broker stores a write that is too large for one batch, rejects partitions for which it
# has no memory, and restarts from a snapshot of any size.
from kafka_administration import Administrator, new_topic
from limits import *

POLICY_VIOLATION = 44


def check_large_write():
    cnt = 67 * MIB // 280 + 1000
    with Broker() as broker:
        make_topic("t")
        append("t/by-key/" + "k" * 255, b"\n" * cnt)
        broker.restart()
        assert_eq(b"\n" * cnt, read("t/0"))


def check_memory():
    with Broker(under=("prlimit", f"--data={512 * MIB}")) as broker, Kafka() as kafka:
        results = Administrator(kafka.port).create_all(*(new_topic(f"w{i}", 65536)
                                                         for i in range(40)))
        errors = [result.error_code for result in results]
        assert errors.count(0) >= 8 and set(errors) == {0, POLICY_VIOLATION}, errors
        assert_errno("ENOSPC", configure, "t", "num.partitions=65536")
        assert_errors_line("give the brokers more memory")
        broker.restart()
        os.rmdir(topic("w0"))
        configure("t", "num.partitions=65536")


def check_large_snapshot():
    def sizes():
        directory = DATA + "/__cluster_metadata-0/"
        return [os.path.getsize(directory + n) for n in os.listdir(directory)
                if n.endswith(".checkpoint")]

    replicas = ",".join(["1:1"] * 8192)
    settings = [f"{role}.replication.throttled.replicas={replicas}"
                for role in ("leader", "follower")]
    with Broker() as broker:
        for i in range(16500):
            write_to(MNT + "/cluster/control", f"create s{i} {' '.join(settings)}".encode())
        # A snapshot follows every 5,000 changes.
        for i in range(5001):
            os.chmod(topic("s0"), 0o700 | i % 2)
        wait_until(lambda: max(sizes()) > 1024 * MIB, PATIENCE_S, "a snapshot of more than 1 GiB")
        broker.restart()
        assert replicas.encode() in read("s16499/config")


check_large_write()
check_memory()
if IS_LONG:
    shutil.rmtree(DATA)
    check_large_snapshot()
