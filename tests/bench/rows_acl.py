"""ACLs: the rate of appends and of opens with 10,000 rules, against a broker without rules."""
import json
import os
import re
import shutil
import subprocess
import time

from sides import Failed, Mount

UID, RULES = 5001, 10000
TOPIC = "team-42.orders"


def rules():
    """Prefixes of several lengths, many users of the measured topic, and the user's own rule."""
    lines = [f"allow User:u{i} read topic team-{i}.*" for i in range(RULES // 2)]
    lines += [f"deny User:u{i} write topic {TOPIC}" for i in range(RULES // 2 - 1)]
    return "\n".join([*lines, f"allow User:{UID} all topic team-42.*\n"])


def wait_for_audit(mount):
    """Each new rule becomes an audit record in the background."""
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        with open(f"{mount.dir}/metrics", encoding="utf-8") as file:
            if not re.search(r"^topicfs_audit_pending_records.* [1-9]", file.read(), re.MULTILINE):
                return
        time.sleep(0.01)
    raise Failed("the audit records were not stored")


def measure(bench, preexec, has_rules, *workload):
    mount = Mount(bench.broker_argv("acl-mnt", "acl-data"), bench.sub("acl-mnt"),
                  bench.sub("acl.log"))
    bench.mounts.append(mount)
    mount.start()
    # The user may be unable to reach the build directory by its path.
    program = os.open(bench.client_path, os.O_RDONLY)
    try:
        os.mkdir(f"{mount.dir}/topics/{TOPIC}")
        os.chown(f"{mount.dir}/topics/{TOPIC}", UID, UID)
        for path, text in ((f"topics/{TOPIC}/0", "x\n"), ("cluster/acls", rules() * has_rules)):
            with open(f"{mount.dir}/{path}", "a", encoding="utf-8") as file:
                file.write(text)
        wait_for_audit(mount)
        argv = [f"/proc/self/fd/{program}", *workload, "--path", f"topics/{TOPIC}/0"]
        start = time.monotonic()
        done = subprocess.run([str(arg) for arg in argv], cwd=mount.dir, user=UID, group=UID,
                              pass_fds=[program], preexec_fn=preexec, capture_output=True,
                              timeout=60, check=True)
        run = json.loads(done.stdout)
        return run | {"calls": run["ops"] / (time.monotonic() - start)}
    except (OSError, subprocess.SubprocessError) as why:
        raise Failed(str(why)) from why
    finally:
        os.close(program)
        mount.stop()
        bench.mounts.remove(mount)
        shutil.rmtree(bench.sub("acl-data"))


def rows(bench, preexec, Row, Metric):
    def row(name, *workload):
        return Row(f"acl-{name}", "acl",
                   {"topicfs": lambda: measure(bench, preexec, True, *workload),
                    "none": lambda: measure(bench, preexec, False, *workload)},
                   [Metric(f"{name} with 10,000 ACLs", "calls", "/s", under="none", least=0.95)])

    # Rules do not apply to root, and only root can act as a second user.
    return [] if os.geteuid() else [row("append", "append", "--count", 100000),
                                    row("open", "first", "--count", 10000, "--to", 1)]
