#!/usr/bin/env python3
# flags: slow timeout=120
"""The guide's pipeline runs as written, and gives exact totals while its stages and a broker are
killed and its runs overlap. One of each two runs is on a thin client."""
import collections
import contextlib
import pathlib
import random

from thin import *
from transcript import SOURCE, check_page, make_run

PAGE = "docs/guides/pipelines.md"
rng = random.Random(os.environ.get("TOPICFS_SEED"))
totals, bad_lines = collections.Counter(), []
os.environ["PATH"] = os.path.dirname(TOPICFS) + ":" + os.environ["PATH"]


def save_scripts(directory):
    text = pathlib.Path(SOURCE, PAGE).read_text()
    for code, name in re.findall(r"(?s)```sh\n(#!/bin/sh\n# Usage: \./(\S+).*?)```", text):
        pathlib.Path(directory, name).write_text(code)
        pathlib.Path(directory, name).chmod(0o755)


def save_thin_script():
    """The guide says to omit --mount on a thin client."""
    code = pathlib.Path(CASE_DIR, "run-pipeline").read_text()
    script = pathlib.Path(CASE_DIR, "run-thin")
    script.write_text(code.replace('--mount "$1"', ""))
    script.chmod(0o755)


def log_sales():
    with open(CASE_DIR + "/sales.log", "a", encoding="ascii") as log:
        for _ in range(2000):
            customer, amount = rng.choice(("anna", "ben", "cleo")), rng.randrange(1000)
            totals[customer] += amount
            print("2026-10-01", customer, amount, file=log)
        if rng.random() < 0.2:
            bad_lines.append(f"garbage{len(bad_lines)}")
            print(bad_lines[-1], "2026-10-01 anna 0", sep="\n", file=log)


def start_run(mount):
    script = "./run-thin" if isinstance(mount, ThinMount) else "./run-pipeline"
    return subprocess.Popen([script, mount.mnt], cwd=CASE_DIR, stdout=subprocess.PIPE,
                            text=True, start_new_session=True)


def is_in_stage(process, word):
    try:
        return any(word in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
                   for pid in child_pids(process.pid)) or process.poll() is not None
    except OSError:
        return False


def finish(process):
    """A run that reports success has everything that was logged before its start."""
    out = process.communicate(timeout=60)[0]
    if not process.returncode:
        assert_eq("".join(f"{name} {total}\n" for name, total in sorted(totals.items())), out)
    return process.returncode


with make_run() as checkout:
    save_scripts(checkout)
    check_page(PAGE, checkout)

save_scripts(CASE_DIR)
save_thin_script()
os.mkdir(CASE_DIR + "/parts")
with Cluster() as cluster, contextlib.ExitStack() as stack:
    urls = ",".join(stack.enter_context(Gateway(data=node.data)).url for node in cluster)
    thin = stack.enter_context(ThinMount("thin-mount", urls))
    os.environ.update(TOPICFS_URL=urls, TOPICFS_CA_FILE=CA_FILE, TOPICFS_TOKEN_FILE=token_file())
    for line in b"create sales-log\n", b"create sales num.partitions=3\n":
        cluster[1].append("cluster/control", line)
    os.mkdir(cluster[1].path("groups/parse"))
    os.mkdir(cluster[1].path("groups/store"))
    # A killed thin client keeps its partitions for the session timeout.
    for name in "parse", "store":
        cluster[1].append(f"groups/{name}/config",
                          b"commit=manual\nredelivery.backoff.ms=0\nsession.timeout.ms=3000\n")
    cluster.converge("sales-log", "sales")
    for turn in range(9):
        log_sales()
        victim = cluster[int(cluster[1].status("__consumer_offsets")[0]["leader"])]
        mounts = [thin, next(node for node in cluster if node is not victim)]
        runs = [start_run(mount) for mount in (mounts if turn % 4 < 2 else mounts[::-1])]
        stage = (b"pipe", b"work")[turn % 2]
        wait_until(lambda first=runs[0], word=stage: is_in_stage(first, word), 30)
        pause(rng.random() / 20)
        if turn in (3, 6):
            victim.kill()
        elif turn and runs[0].poll() is None:
            os.killpg(runs[0].pid, signal.SIGKILL)
        for process in runs:
            finish(process)
        if turn in (3, 6):
            victim.start()
            victim.wait_ready()
            for name in "__consumer_offsets", "sales-log", "sales":
                cluster.wait_in_sync(name)
    for last in thin, cluster[1]:
        log_sales()
        wait_until(lambda mount=last: not finish(start_run(mount)), 30)
    if bad_lines:
        assert_eq(bad_lines, cluster[1].read("topics/parse.dlq/all").decode().split())
