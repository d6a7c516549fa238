#!/usr/bin/env python3
# flags: slow
# `topicfs sandbox` gives a command its own broker, and leaves nothing behind however it ends.
import os
import pathlib
import signal
import subprocess

from t import CASE_DIR, TOPICFS, assert_eq, wait_until

TMP = pathlib.Path(CASE_DIR, "tmp")
ENV = os.environ | {"TMPDIR": str(TMP), "SHELL": "/bin/sh", "TOPICFS_MOUNT": "/outer"}
ROUND_TRIP = """set -e
echo "$1" | kcat -b "$KAFKA_BOOTSTRAP_SERVERS" -P -t t
kcat -b "$KAFKA_BOOTSTRAP_SERVERS" -C -t t -c 1 -q
cat "$TOPICFS_MOUNT/topics/t/0"
curl -fsS "$TOPICFS_URL/api/v1/topics" | grep -c '"t"'
curl -fsS "$SCHEMA_REGISTRY_URL/subjects"
"""


def start(*argv: str, before: tuple[str, ...] = ()) -> subprocess.Popen[str]:
    return subprocess.Popen([*before, TOPICFS, "sandbox", *argv], env=ENV, text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                            start_new_session=True)


def finish(process: subprocess.Popen[str], text: str = "") -> tuple[int, str, str]:
    out, err = process.communicate(text, timeout=60)
    return process.returncode, out, err


def processes() -> list[int]:
    found = []
    for path in pathlib.Path("/proc").glob("[0-9]*/environ"):
        try:
            if f"TMPDIR={TMP}\0".encode() in path.read_bytes():
                found.append(int(path.parent.name))
        except OSError:
            continue
    return found


def leftovers() -> list[object]:
    mounts = pathlib.Path("/proc/self/mounts").read_text().splitlines()
    return [*TMP.iterdir(), *processes(),
            *(line for line in mounts if str(TMP).replace(" ", "\\040") in line)]


def waiting(script: str = "") -> subprocess.Popen[str]:
    process = start("--", "sh", "-c", script + 'cd "$TOPICFS_MOUNT"; echo ready; read -r _')
    assert_eq("ready\n", process.stdout.readline())
    return process


def check_several_at_once() -> None:
    started = {word: start("--", "sh", "-c", ROUND_TRIP, "sh", word) for word in "abc"}
    for word, process in started.items():
        status, out, err = finish(process)
        assert_eq((0, [word, word, "1", "[]"]), (status, out.split()), err)


def check_statuses() -> None:
    assert_eq((7, "in\n", ""), finish(start("--", "sh", "-c", "cat; exit 7"), "in\n"))
    assert_eq(-signal.SIGUSR1, finish(start("--", "sh", "-c", "kill -USR1 $$"))[0])
    assert_eq(3, finish(start(), 'test -d "$TOPICFS_MOUNT/topics" && exit 3')[0])
    assert_eq(0, finish(start("--", "true", before=("sh", "-c", '"$@" <&- >&- 2>&-', "sh")))[0])
    for argv, status, message in ((("--", "./missing"), 127, "missing"), (("true",), 2, "--"),
                                  (("--", "/"), 126, "denied"),
                                  (("--set", "no.such=1", "--", "true"), 125, "no.such")):
        got, _, err = finish(start(*argv))
        assert got == status and message in err, (argv, got, err)


def check_options() -> None:
    script = f"""echo "${{TOPICFS_MOUNT-none}}"; '{TOPICFS}' file "$TOPICFS_DATA" mkdir topics/t
                 '{TOPICFS}' file "$TOPICFS_DATA" ls topics/t | grep -cx '[0-9]'"""
    command = ("--set", "num.partitions=3", "--", "sh", "-c", script)
    assert_eq((0, "none\n3\n", ""), finish(start("--no-mount", *command)))
    no_fuse = ("unshare", "-m", "sh", "-c", 'mount --bind /dev/null /dev/fuse && exec "$@"', "sh")
    assert_eq((0, "none\n3\n", ""), finish(start(*command, before=no_fuse)))
    assert "INFO broker: ready" in finish(start("--log-level", "info", "--", "true"))[2]


def check_signals() -> None:
    process = waiting("trap 'ls topics && exit 9' TERM;")
    process.terminate()
    assert_eq(9, process.wait(60), "the broker outlives the command")
    process = start("--", "setsid", "sh", "-c", "kill -STOP $$; exit 5")
    assert os.WIFSTOPPED(os.waitpid(process.pid, os.WUNTRACED)[1]), "it stops like a shell"
    process.send_signal(signal.SIGCONT)
    assert_eq(5, finish(process)[0])
    for kill in (os.kill, os.killpg):
        process = waiting()
        kill(process.pid, signal.SIGKILL)
        process.wait()
        wait_until(lambda: not leftovers(), 30, "the keeper has cleaned up")


def check_everything_killed() -> None:
    process = waiting()
    victims = processes()
    for number in (signal.SIGSTOP, signal.SIGKILL):
        for pid in victims:
            subprocess.run(["kill", f"-{number:d}", str(pid)], check=False, capture_output=True)
    process.wait()
    wait_until(lambda: not processes(), 30, "all processes have ended")
    assert leftovers()
    assert_eq(0, finish(start("--", "true"))[0])


def check_overlay() -> None:
    """If the layers are on different file systems, files have another device than directories."""
    script = """set -e; mkdir lower top; mount -t tmpfs top top; mkdir top/upper top/work
        mount -t overlay -o lowerdir=lower,upperdir=top/upper,workdir=top/work,xino=off o "$TMPDIR"
        "$@"; ls -A "$TMPDIR"
        """
    before = ("unshare", "--map-root-user", "--mount", "--wd", CASE_DIR, "sh", "-c", script, "sh")
    assert_eq((0, "", ""), finish(start("--no-mount", "--", "true", before=before)))


TMP.mkdir()
for check in (check_several_at_once, check_statuses, check_options, check_signals,
              check_everything_killed, check_overlay):
    check()
    assert_eq([], leftovers(), check.__name__)
