#!/usr/bin/env python3
# flags: slow timeout=120
"""A clean shutdown uploads the remaining records and writes a snapshot. It also ends if the store
fails or does not respond."""
import errno
import threading

from backups import *
from buckets import *

# Only a shutdown causes an upload or a second snapshot, and it must not wait for its timeout.
LAZY = as_options("remote.snapshot.interval.ms=3600000", "remote.shutdown.timeout.ms=3600000")
CREATE = b"create t num.partitions=3 remote.storage.enable=true remote.upload.interval.ms=3600000\n"


def fill(node):
    for partition in range(3):
        node.append(f"topics/t/{partition}", lines(0, 10))


def one_broker():
    os.mkdir(STORE)
    with Broker(*URL_OPTION, *LAZY):
        append("../cluster/control", CREATE)
        append("t/0", lines(0, 10))
    assert has_backup(10)
    with Broker(*URL_OPTION, *LAZY):
        append("t/1", lines(0, 10))
        os.rename(STORE, f"{CASE_DIR}/away")
    assert re.search("lacks the newest records of 1 partitions", text_of(f"{CASE_DIR}/log"))


def a_shutdown_right_after_a_crash():
    shutil.rmtree(DATA)
    os.mkdir(STORE)
    with Broker(*URL_OPTION, *LAZY) as broker:
        make_topic("opened-first", 100)
        append("../cluster/control", CREATE)
        append("t/2", lines(0, 10))
        broker.kill()
        broker.start()
    assert has_backup(10)
    shutil.rmtree(STORE)


def an_emptied_store_is_not_called_complete():
    shutil.rmtree(DATA)
    os.mkdir(STORE)
    with Broker(*URL_OPTION, *LAZY):
        append("../cluster/control", CREATE)
        wait_until(lambda: has_backup(0), 30, "the first snapshot")
        remove(glob.glob(f"{glob.escape(STORE)}/*/marker"))
    assert "the backup lacks objects" in text_of(f"{CASE_DIR}/log")
    shutil.rmtree(STORE)


def a_store_that_does_not_respond():
    shutil.rmtree(DATA)
    with S3Server() as server, Proxy(server.port) as proxy, Broker(*as_options(
            *s3_settings(proxy.endpoint), "remote.shutdown.timeout.ms=300")):
        proxy.inject("PUT", "hold", path="data.zst")
        append("../cluster/control", CREATE)
        append("t/0", lines(0, 10))
    assert re.search("1 partitions: (remote.shutdown.timeout.ms|the object store does not respond)",
                     text_of(f"{CASE_DIR}/log"))


def cold_reads_report_the_shutdown():
    """Each reader retries at once, so that some reads arrive while the broker is stopping."""
    def read_until_gone(fd):
        while not has_ended:
            try:
                os.pread(fd, 100, 0)
            except OSError as e:
                seen.add(errno.errorcode[e.errno])
        with contextlib.suppress(OSError):  # The mount has ended.
            os.close(fd)

    shutil.rmtree(DATA)
    with S3Server() as server, Proxy(server.port) as proxy, Broker(*as_options(
            *s3_settings(proxy.endpoint), "log.retention.check.interval.ms=50")) as broker:
        make_topic("cold", 1, "segment.bytes=1024", "remote.storage.enable=true",
                   "local.retention.ms=1")
        append("cold/0", lines(0, 1000))
        wait_until(lambda: not glob.glob(f"{DATA}/cold-0/{'0' * 20}.*"), 30, "eviction")
        proxy.inject("GET", "hold", path="data.zst")
        seen, has_ended = set(), False
        readers = [threading.Thread(target=read_until_gone, daemon=True,
                                    args=(os.open(topic("cold/0"), os.O_RDONLY),))
                   for _ in range(16)]
        for reader in readers:
            reader.start()
        broker.stop()
        has_ended = True
        for reader in readers:
            reader.join()
    assert seen and seen <= {"ENOTCONN", "ECONNABORTED"}, seen


def three_brokers():
    os.mkdir(STORE)
    with Cluster(*URL_OPTION, *LAZY) as cluster:
        cluster[1].append("cluster/control", CREATE)
        cluster.wait_in_sync("t")
        fill(cluster[1])
        cluster.converge("t")
        for node in cluster:
            node.process.terminate()
        for node in cluster:
            assert_eq(0, node.process.wait(STOP_S))
    assert has_backup(30)
    with cluster:
        cluster.wait_in_sync("t")
        fill(cluster[1])
    assert has_backup(60)


one_broker()
a_shutdown_right_after_a_crash()
an_emptied_store_is_not_called_complete()
a_store_that_does_not_respond()
cold_reads_report_the_shutdown()
three_brokers()
