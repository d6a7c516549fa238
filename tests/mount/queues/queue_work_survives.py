#!/usr/bin/env python3
# flags: slow timeout=120
# `topicfs work --mount` outlives a stop of its broker and a corrupt partition, but not its queue.
import subprocess

from corrupt import flip
from queues import *


def await_message(text):
    while text not in (line := process.stderr.readline()):
        assert line, "topicfs work has exited"


def runs(job):
    append("t/0", job)
    while (line := process.stdout.readline()) != job:
        assert line, "topicfs work has exited"


allow_log("ERROR|cannot read t 1")
with Broker() as broker:
    make_topic("t", 2)
    make_queue("q")
    append_json("t/1", {"value": "corrupt-me", "headers": {"deliver-at": "2100-01-01T00:00:00Z"}})
    append("t/1", b"last\n")
    with subprocess.Popen([TOPICFS, "work", "--mount", MNT, "q", "t", "--", "sh", "-c",
                           "cat; echo"], cwd="/", stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as process:
        try:
            runs(b"first\n")
            broker.stop()
            await_message(b"not mounted")
            assert_eq(1, flip(DATA, b"corrupt-me"))
            broker.start()
            runs(b"after the restart\n")
            await_message(b"partition 1")
            runs(b"after the error\n")

            broker.stop()
            os.rename(DATA, DATA + ".old")
            broker.start()
            await_message(b"does not exist")
            assert_eq(1, process.wait(30))
        finally:
            process.kill()
