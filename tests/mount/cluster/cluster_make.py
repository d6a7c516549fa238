#!/usr/bin/env python3
# flags: slow
# The script behind `make cluster` creates its directories and explains how to restart a killed
# broker. On exit it removes its mounts and mount points, so that `make run` can use the same path.
import shlex
import signal

from three import *

ROOT = os.environ["SOURCE"]


def said() -> str:
    with open("log.cluster", encoding="utf-8") as log:
        return log.read()


def kill(number: int) -> None:
    one = subprocess.run(["pgrep", "-P", str(cluster.pid), "-f", f"broker .*--node {number} "],
                         stdout=subprocess.PIPE, check=True).stdout
    os.kill(int(one), signal.SIGKILL)


os.chdir(CASE_DIR)
with open("log.cluster", "wb") as log:
    cluster = subprocess.Popen([f"{ROOT}/packaging/tools/cluster", TOPICFS, "made", "kept"],
                               stderr=log,
                               env={**os.environ, "PORT": str(ports_in_a_row(3))})
again = None
try:
    wait_until(lambda: "Ctrl-C stops the brokers" in said(), READY_S, "three brokers are ready")
    os.mkdir("made/1/topics/t")
    refused = subprocess.run([f"{ROOT}/packaging/tools/cluster", TOPICFS, "made/1", "other"],
                             stderr=subprocess.PIPE, timeout=READY_S, check=False)
    assert_eq(1, refused.returncode, "status where a broker serves the directory")
    assert b"stop it first" in refused.stderr, refused.stderr
    kill(1)
    wait_until(lambda: "--cluster" in said(), READY_S, "the command is told")
    command = said().split("in the same directory:")[1].split("\n\n")[1].strip()
    command = command.replace(TOPICFS, shlex.quote(TOPICFS))
    with open("log.again", "wb") as log:
        again = subprocess.Popen(["sh", "-c", f"exec {command}"], stderr=log)
    wait_until(lambda: os.path.isdir("made/1/topics/t"), READY_S, "broker 1 serves again")
    kill(2)
    wait_until(lambda: "Broker 2 was killed" in said(), READY_S, "broker 2 is gone")
finally:
    for process in (again, cluster):
        if process:
            process.terminate()
            process.wait(STOP_S)
assert_eq([], os.listdir("made"))
