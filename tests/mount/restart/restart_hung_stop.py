#!/usr/bin/env python3
# flags: slow waits timeout=180
# A hung broker does not prevent a stop. prepare-stop gives up on it, through the socket and through
# the mount, and its supervisor kills it after SIGTERM. A hung gateway is killed too, and its broker
# then stops cleanly: it has kept running rounds for that whole minute.
from three import *


def start(name, *options):
    with open(f"{LOG}.{name}", "wb") as log:
        process = subprocess.Popen([TOPICFS, "broker", "--data", f"{DATA}-{name}", *SMALL_JOURNAL,
                                    *options], stdin=subprocess.DEVNULL, stderr=log)
    wait_until(lambda: "broker: ready" in said(name), READY_S)
    return process


def said(name):
    with open(f"{LOG}.{name}") as log:
        return log.read()


def suspend(pid):
    os.kill(pid, signal.SIGSTOP)
    wait_until(lambda: is_stopped(pid))


expect_log("has made no progress for 60 s of the shutdown; killing it")
expect_log("the gateway has not exited after SIGTERM; killing it")
os.makedirs(MNT, exist_ok=True)
hung = start("1", "--mount", MNT)
with_gateway = start("2", "--http", f"127.0.0.1:{free_ports(1)[0]}")
wait_until(lambda: "http: ready" in said("2"), READY_S)
with open(f"/proc/{with_gateway.pid}/task/{with_gateway.pid}/children") as f:
    suspend(int(f.read().split()[1]))
suspend(serving(hung.pid))
hooks = [subprocess.Popen([TOPICFS, "prepare-stop", path], stderr=subprocess.PIPE)
         for path in (MNT, f"{DATA}-1")]
for process in hung, with_gateway:
    process.terminate()
for hook in hooks:
    assert b"has not responded" in hook.communicate(timeout=120)[1]
    assert_eq(1, hook.returncode)
assert_eq(-signal.SIGKILL, hung.wait(120))
run("umount", "-l", MNT, cwd=CASE_DIR)
assert_eq(0, with_gateway.wait(120))
assert "made no progress" not in said("2")
