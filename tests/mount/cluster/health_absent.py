#!/usr/bin/env python3
# flags: slow waits timeout=120
"""`health` reports a broker that does not return from a planned stop, the move and the stop that
wait for it, and the expired certificate that keeps it out."""
from health import await_clear, await_problem, problems
from three import *

CERTS = CASE_DIR + "/certs"


def issue(days, *numbers):
    run(TOPICFS, "cert", "--days", str(days), CERTS, *(f"{n}@127.0.0.1" for n in numbers), cwd="/")


def control(line):
    one.append("cluster/control", line.encode() + b"\n")


def await_host(number):
    wait_until(lambda: one.status("t")[0]["replicas"] == str(number), 30)


issue(100, *NODES)
allow_log("dropped the connection|waiting for a controller|expired|reserve|ENOSPC")
cluster = Cluster("--certs", CERTS, "--set", "replica.lag.time.max.ms=500")
one, two, three = cluster
with cluster:
    control("create t replication.factor=1")
    control("reassign t 0 1")
    await_host(1)
    one.append("topics/t/0", b"record\n")
    # A broker without disk space cannot copy the record.
    three.argv += ["--set", f"disk.reserve.bytes={1 << 60}"]
    three.restart()
    del three.argv[-2:]
    cluster.converge()
    control("reassign t 0 3")
    run(TOPICFS, "prepare-stop", three.data, cwd="/", limit_s=30)
    three.stop()
    await_problem("broker-down", "brokers/3", mount=one.mnt)
    await_problem("move-stalled", "brokers/3", "1 moving partition from broker 1", two.mnt)

    with subprocess.Popen([TOPICFS, "prepare-stop", one.data], stderr=subprocess.PIPE) as command:
        assert any(b"blocked by broker 3" in line for line in command.stderr)
        await_problem("stop-blocked", "brokers/1", "until broker 3 is up", two.mnt)
        assert b"until broker 3 is back" in one.read("errors")
        command.kill()
        command.stderr.read()
    wait_until(lambda: control("prepare-stop cancel") or b"stop=" not in one.read(
        "cluster/controller"))
    await_clear("stop-blocked", mount=two.mnt)

    issue(0, 3)
    three.start()
    await_problem("broker-untrusted", "brokers/3", "certificate has expired", one.mnt)
    three.wait_ready()
    await_problem("broker-untrusted", "brokers/1", "own certificate", three.mnt)
    for node in one, three:
        assert_eq([], [p for p in problems(node.mnt) if re.search(r"\bstart ", p.text)])
    issue(100, 3)
    await_clear("broker-untrusted", mount=one.mnt)
    await_host(3)
    await_clear("move-stalled", mount=one.mnt)
