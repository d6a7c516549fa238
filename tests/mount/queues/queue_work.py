#!/usr/bin/env python3
"""topicfs work runs a command per record, retries failures, and lets jobs finish at SIGTERM."""
import contextlib
import signal
import subprocess

from t import *

OUT = f"{CASE_DIR}/out.d"
SAVE = 'cd "$0"; cat >part.$$; echo "${TOPICFS_JOB_KEY-none}" >key.$TOPICFS_JOB_OFFSET\n' \
       'mv part.$$ $TOPICFS_JOB_OFFSET.$TOPICFS_JOB_DELIVERIES\n'


def saved(name):
    with open(f"{OUT}/{name}", "rb") as file:
        return file.read()


def await_saved(*names):
    wait_until(lambda: set(names) <= set(os.listdir(OUT)), what=f"the jobs {names}")


@contextlib.contextmanager
def working(script, *options):
    with subprocess.Popen([TOPICFS, "work", *options, "q", "jobs", "--", "sh", "-c", SAVE + script,
                           OUT], stderr=subprocess.PIPE, start_new_session=True) as process:
        try:
            yield process
        finally:
            process.kill()


def stop(process):
    process.terminate()
    assert_eq(0, process.wait(10))
    return process.stderr.read().decode()


def refused(status, text, *argv):
    done = subprocess.run([TOPICFS, "work", *argv], capture_output=True, text=True, timeout=10,
                          check=False)
    assert done.returncode == status and text in done.stderr, done


def passes_records_and_retries():
    large = os.urandom(100000).hex()
    append("jobs/0.json", b'{"key":"$(x) y","value_base64":"AP8K"}\n{"value":"fails once"}\n'
           b'{"key_base64":"AA==","value":"%s"}\n' % large.encode())
    with working('[ $TOPICFS_JOB_OFFSET.$TOPICFS_JOB_DELIVERIES != 1.1 ] || exit 3',
                 "--mount", MNT, "--jobs", "2") as process:
        wait_until(lambda: committed("q", "jobs") == 3, what="all are accepted")
        assert_eq("topicfs work: jobs 0 1, delivery 1: exit status 3\n", stop(process))
    assert_eq([b"\0\xff\n", b"fails once", large.encode(), b"$(x) y\n", b"none\n", b"none\n"],
              [saved(name) for name in ("0.1", "1.2", "2.1", "key.0", "key.1", "key.2")])


def lets_jobs_finish():
    os.mkfifo(f"{OUT}/gate")
    append("jobs/0", b"a\nb\nc\n")
    with opened(f"{OUT}/gate", os.O_RDWR) as gate, \
            working("head -c 1 gate", "--data", DATA, "--jobs", "2") as process:
        await_saved("3.1", "4.1")
        os.killpg(process.pid, signal.SIGINT)
        wait_until(lambda: not pending_signals(process.pid), what="the signal is handled")
        os.write(gate, b"\n\n")
        assert_eq(0, process.wait(10))
    assert_eq(5, committed("q", "jobs"))


def pending_signals(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as status:
        return int(re.search(r"ShdPnd:\s+(\w+)", status.read())[1], 16)


def a_killed_worker_loses_its_record():
    with working("echo $$ >pid.new; mv pid.new pid; exec cat gate", "--mount", MNT) as process:
        await_saved("pid")
        process.send_signal(signal.SIGKILL)
        wait_until(lambda: has_ended(int(saved("pid"))), what="the command ends")
    refused(1, "cannot run ./missing", "--mount", MNT, "q", "jobs", "--", "./missing")
    with working("", "--data", DATA) as process:
        wait_until(lambda: committed("q", "jobs") == 6, what="the redelivery")
        run(TOPICFS, "reload", MNT)
        append("jobs/0", b"after the reload\n")
        wait_until(lambda: committed("q", "jobs") == 7, what="the next job")
        broker.stop()
        while b"no broker" not in process.stderr.readline():
            assert process.poll() is None
        broker.start()
        append("jobs/0", b"after the restart\n")
        wait_until(lambda: committed("q", "jobs") == 8, what="the next job")
        stop(process)
    assert_eq(b"c", saved("5.2"))


os.mkdir(OUT)
with Broker() as broker:
    make_topic("jobs")
    make_group("q", "mode=queue", "redelivery.backoff.ms=0", "commit=on-read")
    make_group("many", "mode=queue", "max.poll.records=2")
    refused(1, "max.poll.records", "--mount", MNT, "many", "jobs", "--", "true")
    refused(1, "mode=queue", "--mount", MNT, "--renew", "missing", "jobs", "--", "true")
    refused(1, "topic missing does not exist", "--mount", MNT, "q", "missing", "--", "true")
    refused(2, "expected GROUP TOPIC -- COMMAND", "--mount", MNT, "q", "jobs", "ls", "-l")
    refused(2, "--jobs takes", "--mount", MNT, "--jobs", "0", "q", "jobs", "--", "true")
    passes_records_and_retries()
    lets_jobs_finish()
    a_killed_worker_loses_its_record()
