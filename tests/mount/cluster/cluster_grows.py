#!/usr/bin/env python3
# flags: slow timeout=120
# A single broker's data directory becomes part of a cluster without conversion. The other brokers
# replicate all existing data, and its groups keep working.
from three import *

with Broker() as broker:
    make_topic("old", 2)
    append("old/0", b"one\ntwo\n")
    append("old/1.json", b'{"key":"anna","value":"three"}\n')
    make_group("workers")
    put("workers/offsets/old/0", "1\n")

cluster = Cluster()
os.rename(DATA, cluster[1].data)
cluster[1].start()
cluster[1].wait_ready()
cluster[1].append("topics/old/0", b"alone\n")
assert_eq(b"one\ntwo\nalone\n", cluster[1].read("topics/old/0"))
cluster[1].stop()

# The directory is bound to its node ID. A startup with another ID persists nothing.
expect_log("ERROR broker: this data directory belongs to node 1, not 4: EINVAL")
address = cluster.list.split(",")[0].split("@")[1]
argv = [TOPICFS, "broker", "--mount", MNT, "--data", cluster[1].data, "--node", "4", "--listen",
        address, "--cluster", "4@" + address, "--set", "broker.session.timeout.ms=300"]
with open(CASE_DIR + "/log.4", "wb") as log:
    assert_eq(1, subprocess.run(argv, stderr=log, timeout=READY_S, check=False).returncode)

cluster[1].start()
cluster[2].start()
cluster[3].start()
for node in cluster:
    node.wait_ready()
cluster.wait_in_sync("old")
for node in cluster:
    assert_eq(b"one\ntwo\nalone\n", node.read("topics/old/0"))
    assert_eq("anna", json.loads(node.read("topics/old/1.json").splitlines()[0])["key"])
    node.append("topics/old/1", b"from %d\n" % node.number)
assert_eq(b"three\nfrom 1\nfrom 2\nfrom 3\n", cluster[3].read("topics/old/1"))
wait_until(lambda: "is now the coordinator of 1 groups" in cluster[1].said(), 10,
           "groups are served")
for node in cluster:
    assert_eq(b"1\n", node.read("groups/workers/offsets/old/0"))
for node in cluster:
    node.stop()

# The directory can no longer be used by a single broker.
os.rename(cluster[1].data, DATA)
argv = [TOPICFS, "broker", "--mount", MNT, "--data", DATA]
done = subprocess.run(argv, stderr=subprocess.PIPE, timeout=READY_S, check=False)
assert_eq(1, done.returncode)
assert b"belongs to a cluster" in done.stderr, done.stderr
