#!/usr/bin/env python3
# flags: timeout=120
"""Users who cannot reach the broker's socket run commands and gateways on a mount, with their own
permissions and across a reload. Read-only mounts stay read-only, and thin mounts are rejected."""
import http.client
import json
import os
import re
import subprocess

from clients import Kafka
from t import CASE_DIR, LOG, TOPICFS, assert_eq, open_paths, run, skip, wait_until
from thin import CA_FILE, Gateway, ThinMount, gateway_options
from three import Cluster, Mount, Node
from web import API, Web, refused

if os.geteuid():
    skip("acting as other users requires root")
ANNA, BOB, TEAM = 1001, 1002, 2001
LARGE = os.urandom(400000).hex().encode() + b"\n"


def program_of(uid: int, groups: str) -> str:
    path = f"{CASE_DIR}/as{uid}"
    with open(path, "w", encoding="utf-8") as f:
        f.write(f'#!/bin/sh\nexec setpriv --reuid={uid} --regid={uid} {groups} "$TOPICFS" "$@"\n')
    os.chmod(path, 0o755)
    return path


def fails(message: str, *argv: str) -> None:
    done = subprocess.run(argv, input="x\n", capture_output=True, text=True, timeout=20,
                          check=False)
    assert done.returncode and re.search(message, done.stderr + done.stdout), done


def uses_tunnel(pid: int) -> bool:
    return any(path.endswith("/cluster/socket") for path in open_paths(pid))


def make_for_team(node: Node, *paths: str) -> None:
    """Anna has the group only as a supplementary one, and Bob does not have it."""
    for path in paths:
        os.mkdir(node.path(path))
        os.chown(node.path(path), 0, TEAM)
        os.chmod(node.path(path), 0o770)


def commands_have_own_permissions(node: Node, name: str) -> None:
    make_for_team(node, f"topics/{name}", f"topics/{name}-out", f"groups/{name}")
    run(anna, "file", node.mnt, "write", f"topics/{name}/0", stdin=LARGE, cwd="/")
    pipe = ("pipe", "--mount", node.mnt, "--once", name + "-pipe", name, name + "-out", "--", "cat")
    work = ("work", "--mount", node.mnt, "--once", name, name, "--", "cat")
    denied = f"uid {BOB} "
    fails(denied, bob, "file", node.mnt, "cat", f"topics/{name}/0")
    fails(denied, bob, "file", node.mnt, "write", f"topics/{name}/0")
    fails(denied, bob, "reload", node.mnt)
    fails("(?i)denied|" + denied, bob, *pipe)
    fails("(?i)denied|" + denied, bob, *work)
    run(anna, *pipe, cwd="/")
    assert_eq(LARGE, run(anna, "file", node.mnt, "cat", f"topics/{name}-out/0", cwd="/"))
    assert_eq(LARGE.strip(), run(anna, *work, cwd="/"))


def job_keeps_its_lease(node: Node) -> None:
    make_for_team(node, "topics/jobs", "groups/jobs")
    node.append("groups/jobs/config", b"mode=queue\n")
    node.append("topics/jobs/0", b"first\nsecond\n")
    gate = CASE_DIR + "/gate"
    os.mkfifo(gate)
    script = 'echo "$(cat) $TOPICFS_JOB_DELIVERIES"; read -r _ <"$0"'
    argv = (anna, "work", "--mount", node.mnt, "jobs", "jobs", "--", "sh", "-c", script, gate)
    with (open(gate, "r+b", buffering=0) as opener,
          subprocess.Popen(argv, stdout=subprocess.PIPE) as worker):
        try:
            assert worker.stdout
            assert_eq(b"first 1\n", worker.stdout.readline())
            assert uses_tunnel(worker.pid)
            node.reload()
            opener.write(b"\n\n")
            assert_eq(b"second 1\n", worker.stdout.readline())
        finally:
            worker.terminate()
    assert_eq(0, worker.returncode)
    assert_eq(b"2\n", node.read("groups/jobs/offsets/jobs/0"))


def follow(web: Web, last_id: str) -> http.client.HTTPResponse:
    connection = web.another().http
    connection.request("GET", API + "topics/events/messages?from=latest", headers={
        "Accept": "text/event-stream", "Authorization": "Bearer anna", "Last-Event-ID": last_id})
    response = connection.getresponse()
    assert_eq(200, response.status)
    return response


def next_value(events: http.client.HTTPResponse) -> str:
    line = next(line for line in events if line.startswith(b"data: "))
    return str(json.loads(line[6:])["value"])


def stream_resumes_exactly(node: Node, web: Web) -> None:
    """The first stream ends before its first record, and the second one after two."""
    last_id = ""
    for expected in [], ["0", "1"]:
        events = follow(web, last_id)
        text = b""
        while text.count(b"data: ") < len(expected) or b"id: " not in text:
            text += events.readline()
        assert_eq(expected, re.findall(r'"value":"(\d)"', text.decode()))
        node.reload()
        last_id = re.findall(r"^id: (\S+)$", (text + events.read()).decode(), re.MULTILINE)[-1]
        for value in range(len(expected), len(expected) + 2):
            assert_eq(201, web.post("topics/events/messages", {"value": str(value)}).status)
    events = follow(web, last_id)
    assert_eq(["2", "3"], [next_value(events), next_value(events)])
    events.close()


def gateway_has_own_permissions(node: Node) -> None:
    make_for_team(node, "topics/events")
    node.append("topics/events/0", b"before the stream\n")
    os.mkdir(node.path("topics/secret"), 0o700)
    tls = gateway_options()[2:]
    for path in tls[1], tls[3]:
        os.chmod(path, 0o644)
    for name, text in ("own", f"anna {ANNA}:{ANNA}\n"), ("others", f"root 0:0\nbob {BOB}:0\n"):
        with open(f"{CASE_DIR}/{name}", "w", encoding="utf-8") as f:
            f.write(text)
    with Web("--tokens", "own", *tls, token="anna", tls=CA_FILE, mount=node.mnt,
             binary=anna) as web:
        refused(403, web.get("topics/secret/messages"))
        refused(403, web.post("topics/secret/messages", {"value": "x"}))
        assert uses_tunnel(web.process.pid)
        stream_resumes_exactly(node, web)
    with Web("--tokens", "others", mount=node.mnt, binary=anna) as web:
        for token in "root", "bob":
            refused(403, web.another(token).get("topics/secret/messages"), "act as another user")


def assert_kafka_rejects(kafka: Kafka, message: str) -> None:
    kafka.kcat("-L", "-m", "1", status=1)
    with open(LOG, encoding="utf-8") as log:
        assert message in log.read()


def read_only_mount(node: Node) -> None:
    path = CASE_DIR + "/read-only"
    os.mkdir(path)
    run("mount", "--bind", "-o", "ro", node.mnt, path, cwd="/")
    try:
        assert_eq(b"first\nsecond\n", run(TOPICFS, "file", path, "cat", "topics/jobs/0", cwd="/"))
        for action in ("write", "topics/jobs/0"), ("mkdir", "topics/new"), ("rmdir", "topics/jobs"):
            fails("Read-only file system", TOPICFS, "file", path, *action)
        fails("is mounted read-only", anna, "file", path, "cat", "topics/jobs/0")
        with Web(mount=path) as web:
            assert_eq(200, web.get("topics/jobs/messages").status)
            assert_eq("EROFS", web.post("topics/jobs/messages", {"value": "x"}).json["errno"])
        fails("mounted read-only", TOPICFS, "work", "--mount", path, "--once", "jobs", "jobs", "--",
              "cat")
        with Kafka(mount=path) as kafka:
            assert_kafka_rejects(kafka, "mounted read-only")
    finally:
        run("umount", "-l", path, cwd="/")


def thin_mount_names_the_url(node: Node) -> None:
    with Gateway(data=node.data) as gateway, ThinMount("thin", gateway.url) as thin:
        for argv in (("work", "--mount", thin.mnt, "jobs", "jobs", "--", "cat"),
                     ("pipe", "--mount", thin.mnt, "g", "jobs", "events", "--", "cat"),
                     ("file", thin.mnt, "ls", "topics"), ("top", thin.mnt), ("health", thin.mnt)):
            fails("is a thin mount.*--url", TOPICFS, *argv)
        with Kafka(mount=thin.mnt) as kafka:
            assert_kafka_rejects(kafka, "a thin mount has no socket")


def command_outlasts_a_slow_handover(node: Node) -> None:
    """While the broker waits for an idle tunnel to read its goodbye, it ends each new one."""
    os.rename(node.data + "/socket", node.data + "/moved")
    with open(node.path("cluster/socket"), "r+b", buffering=0):
        node.reload()


os.chmod(CASE_DIR, 0o755)
anna, bob = program_of(ANNA, f"--groups={TEAM}"), program_of(BOB, "--clear-groups")
# The tunnel itself must need no permission.
with (Cluster("--set", "allow.everyone.if.no.acl.found=false") as cluster,
      Mount("client", [node.port for node in cluster]) as client):
    wait_until(lambda: client.read("cluster/brokers").count(b"state=up") == 3)
    client.append("cluster/acls", b"deny User:%d all cluster\n" % ANNA)
    commands_have_own_permissions(cluster[1], "a")
    commands_have_own_permissions(client, "b")
    job_keeps_its_lease(cluster[2])
    gateway_has_own_permissions(client)
    read_only_mount(cluster[2])
    thin_mount_names_the_url(cluster[3])
    command_outlasts_a_slow_handover(cluster[1])
