#!/usr/bin/env python3
# flags: waits
# `topicfs broker --kafka --http` runs both gateways, restarts one that dies, and stops them with
# the broker. A gateway that cannot start stops the broker. `make run` works without FUSE.
import socket
import urllib.request

from clients import *
from links import enter_network
from t import *

KAFKA, HTTP = "127.0.0.1:9092", "http://127.0.0.1:8080"


def said(what):
    with open(LOG, encoding="utf-8") as log:
        return log.read().count(what)


def start(*argv):
    before = said("kafka: ready") + said("http: ready")
    with open(LOG, "ab") as log:
        process = subprocess.Popen(argv, stderr=log, cwd=CASE_DIR)
    wait_until(lambda: said("kafka: ready") + said("http: ready") == before + 2, READY_S)
    return process


def children(process):
    with open(f"/proc/{process.pid}/task/{process.pid}/children", encoding="ascii") as f:
        return [int(pid) for pid in f.read().split()]


def named(process, name):
    return int(run("pgrep", "-P", str(process.pid), "-x", name, cwd=CASE_DIR))


def round_trip(value):
    run("kcat", "-b", KAFKA, "-P", "-t", "t", stdin=value + b"\n", cwd=CASE_DIR)
    got = run("kcat", "-b", KAFKA, "-C", "-t", "t", "-o", "-1", "-eq", cwd=CASE_DIR)
    assert_eq(value + b"\n", got)
    with urllib.request.urlopen(HTTP + "/api/v1/topics", timeout=20) as response:
        assert b'"t"' in response.read()


def check_fails(status, message, *argv):
    done = subprocess.run([TOPICFS, *argv], capture_output=True, text=True, timeout=READY_S,
                          cwd=CASE_DIR, check=False)
    assert done.returncode == status and message in done.stderr, done


enter_network()
open(LOG, "ab").close()
# A malformed option is rejected before anything starts.
with open(CASE_DIR + "/text", "w", encoding="ascii") as text:
    text.write("neither tokens nor PEM\n")
for wrong in (["--kafka", "9092"], ["--http", "8080"], ["--kafka", "0.0.0.0:9092"],
              ["--advertise", "host"], ["--tokens", "missing"], ["--tokens", "text"],
              ["--tls-cert", "text"], ["--tls-cert", "missing", "--tls-key", "text"],
              ["--tls-cert", "text", "--tls-key", "text"]):
    check_fails(2, f"topicfs broker: {wrong[0]} ", "broker", "--data", DATA, "--kafka", KAFKA,
                *wrong)
    assert not os.path.exists(DATA)

for mount in ((), ("--mount", MNT)):
    broker = start(TOPICFS, "broker", *mount, "--data", DATA, "--kafka", KAFKA, "--http", "default")
    round_trip(b"first")
    readies = said("kafka: ready")
    gateway = named(broker, "topicfs-kafka")
    os.kill(named(broker, "topicfs"), signal.SIGKILL)
    round_trip(b"the broker was restarted")
    assert_eq(gateway, named(broker, "topicfs-kafka"))
    if not mount:
        os.kill(gateway, signal.SIGKILL)
        wait_until(lambda cnt=readies: said("kafka: ready") > cnt, READY_S, "the gateway is back")
        round_trip(b"the gateway was restarted")
    pids = children(broker)
    broker.terminate()
    assert_eq(0, broker.wait(STOP_S))
    assert all(map(has_ended, pids)) and len(pids) == 3
    assert not os.path.exists(DATA + "/socket")

check_fails(1, "no broker is running in", "reload", DATA)
check_fails(1, "no broker is running in", "file", DATA, "mkdir", "stray")
with Broker("--socket", CASE_DIR + "/elsewhere"):
    check_fails(1, "--socket", "file", DATA, "ls", "topics")

# A crash leaves the socket in the data directory.
with socket.socket(socket.AF_UNIX) as stale, contextlib.chdir(DATA):
    stale.bind("socket")
assert b"socket" not in run(TOPICFS, "verify", DATA, cwd=CASE_DIR)
run(TOPICFS, "dump", DATA, cwd=CASE_DIR)

expect_log("ERROR kafka: the gateway cannot start")
with open(LOG, "ab") as out, socket.create_server(("127.0.0.1", 9092)):
    assert_eq(1, subprocess.run([TOPICFS, "broker", "--data", DATA, "--kafka", KAFKA],
                                stderr=out, timeout=READY_S, check=False).returncode)
assert said("Address already in use") and not said("unknown entries")

expect_log("ERROR mount: ")
made = start("unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /dev && '
             'mknod -m 666 /dev/null c 1 3 && exec "$0" "$1" made kept',
             os.environ["SOURCE"] + "/packaging/tools/run", TOPICFS)
wait_until(lambda: said("The broker runs without a mount"), READY_S)
round_trip(b"without FUSE")
made.terminate()
assert_eq(0, made.wait(STOP_S))
