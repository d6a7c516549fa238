#!/usr/bin/env python3
# flags: slow waits timeout=120
# A commit that waited in a stalled broker does not move back the offset that its client has
# committed through another gateway in the meantime.
from clients import Kafka, answer_of, short
from kafka_wire import Connection, array, error_at, pack
from three import *


def commit(offset):
    partition = pack("iq", 0, offset) + short(b"")
    return 8, 2, (short(b"g") + pack("i", -1) + short(b"") + pack("q", -1)
                  + array(short(b"t") + array(partition)))


with Cluster() as cluster, Kafka(mount=cluster[3].mnt) as first, \
        Kafka(mount=cluster[2].mnt) as second:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/0", b"r\n" * 9)
    cluster.wait_in_sync("t")
    old, new, pid = Connection(first.port), Connection(second.port), cluster[3].pid
    wait_until(lambda: error_at(old.ask(*commit(1)), -2) == 0, 30)
    wait_until(lambda: b'{gateway="kafka"} 1' in cluster[3].read("metrics"), 20)
    os.kill(pid, signal.SIGSTOP)
    wait_until(lambda: is_stopped(pid))
    old.send(*commit(2))
    assert_eq(None, answer_of(old.responses))
    wait_until(lambda: error_at(new.ask(*commit(9)), -2) == 0, 30)
    os.kill(pid, signal.SIGCONT)
    cluster.wait_in_sync("t")
    wait_until(lambda: b"the broker was not responding" in cluster[3].read("errors"), 30)
    assert_eq(b"9\n", cluster[3].read("groups/g/offsets/t/0"))
