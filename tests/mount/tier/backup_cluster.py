#!/usr/bin/env python3
# flags: timeout=120
# Any broker of a cluster completes the backup of all leaders, including records that only a leader
# has acknowledged. An offline partition is named. `verify` names what a data directory lacks.
from backups import *
from three import *


def back_up(node: Node) -> tuple[int, str]:
    done = subprocess.run([TOPICFS, "backup", node.mnt], capture_output=True, text=True,
                          timeout=60, check=False)
    return done.returncode, done.stdout + done.stderr


os.mkdir(STORE)
with Cluster(*URL_OPTION, "--set", "remote.storage.enable=true", "--set", "request.timeout.ms=4000",
             "--set", "remote.snapshot.interval.ms=1h") as cluster:
    wait_until(lambda: b"default=true" in cluster[1].read("cluster/backup"))
    cluster[1].append("cluster/control", b"create fast num.partitions=3 acks=1\n")
    cluster[1].append("cluster/control", b"create lone num.partitions=3 replication.factor=1\n")
    cluster.converge()
    for cnt, node in enumerate(cluster, 1):
        for name in "lone", "fast":
            for partition in range(3):
                cluster[1].append(f"topics/{name}/{partition}", lines(0, 1))
        status, said = back_up(node)
        assert not status and "progress: " in said, said
        assert has_backup(6 * cnt)
    wait_until(lambda: len({re.search(rb"snapshot_ms=\d+", node.read("cluster/backup"))[0]
                            for node in cluster}) == 1, 20, "all brokers show the last snapshot")
    hosted = next(part["partition"] for part in cluster[1].status("lone") if part["leader"] == "3")
    cluster[3].stop()
    status, said = back_up(cluster[1])
    assert status == 1 and f"lone-{hosted}: has no leader" in said and "fast" not in said, said
    checked = run(TOPICFS, "verify", cluster[3].data, cwd="/").decode()
    others = ",".join(sorted({"0", "1", "2"} - {hosted}))
    assert f"lone: this directory has no replica of the partitions {others}\n" in checked, checked
    assert "fast" not in checked, checked
