#!/usr/bin/env python3
"""At SIGTERM, group.sh finishes its job and commits it. No record of a group or a queue is
delivered again or becomes a dead letter."""
from t import *

DID, GATE = CASE_DIR + "/did", CASE_DIR + "/gate"
VALUES = [b"plain", b'"q" \\n \\u0041 \t\x01,"value":null,"headers":', b"\xff binary", b"", b"last"]


def did():
    with open(DID, "rb") as file:
        return file.read().split(b"\n")[:-1]


def start(name):
    return subprocess.Popen(
        [os.environ["SOURCE"] + "/examples/group.sh", MNT, name, "jobs", "sh", "-c",
         'printf "%s\\n" "$2" >>"$0"; read -r _ <"$1"', DID, GATE], start_new_session=True)


os.mkfifo(GATE)
with Broker(), opened(GATE, os.O_RDWR) as gate:
    make_topic("jobs")
    append("jobs/0", b"\n".join(VALUES) + b"\n")
    for mode in ("group", "queue"):
        make_group(mode, f"mode={mode}", "max.deliveries=1")
        with open(DID, "wb"):
            pass
        for cnt, send in ((1, os.kill), (2, os.killpg)):
            worker = start(mode)
            wait_until(lambda cnt=cnt: len(did()) == cnt)
            send(worker.pid, signal.SIGTERM)
            os.write(gate, b"\n")
            assert_eq(0, worker.wait(10))
            assert_eq(cnt, committed(mode, "jobs"))
        worker = start(mode)
        os.write(gate, b"\n\n\n")
        wait_until(lambda mode=mode: committed(mode, "jobs") == len(VALUES))
        worker.terminate()
        assert_eq(0, worker.wait(10))
        assert_eq(VALUES, did())
        assert not os.path.exists(topic(mode + ".dlq"))
