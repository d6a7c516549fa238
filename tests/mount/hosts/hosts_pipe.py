#!/usr/bin/env python3
# flags: slow timeout=240
# A pipe on a client-only mount outlives a power cut with lost records in its buffer. It discards
# them, and processes the new records at their offsets.
from hosts_scenario import *
from openmetrics import read_metrics

FILTER = "touch started; until [ -e released ]; do sleep $POLL_S; done; cat"
LOST = b"lost" * 2500 + b"\n"


def bytes_read(site):
    """The bytes of the topic `in` that the brokers have delivered."""
    return sum(read_metrics(each.mnt)[0]['topicfs_topic_out_bytes_total{topic="in"}']
               for each in site.hosts)


with scenario([]) as s:
    host = s.site.hosts[0]
    for name in "in", "out":
        host.append("cluster/control", f"create {name} sync=false\n".encode())
    host.append("topics/in/0", b"first\n")
    wait_until(lambda: os.path.exists(s.site.client.path("topics/out")))
    pipe = subprocess.Popen([TOPICFS, "pipe", "--mount", s.site.client.mnt, "g", "in", "out", "--",
                             "sh", "-c", FILTER], env=os.environ | {"POLL_S": "0.1"})
    wait_until(lambda: os.path.exists("started"), RECOVERY_S)
    s.site.wait_healthy()
    before = bytes_read(s.site)
    host.append("topics/in/0", LOST)
    wait_until(lambda: bytes_read(s.site) >= before + len(LOST), RECOVERY_S, "it has read ahead")
    s.lose_unsynced_record()
    host.append("topics/in/0", b"new\nlast\n")
    os.mknod("released")
    wait_until(lambda: host.read("topics/out/0").endswith(b"last\n"), RECOVERY_S)
    assert_eq(host.read("topics/in/0"), host.read("topics/out/0"))
    pipe.terminate()
    assert_eq(0, pipe.wait(STOP_S))
