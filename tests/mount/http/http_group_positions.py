#!/usr/bin/env python3
# flags: follower thin
# An HTTP group member skips no record after a partition is added, a response is lost, a commit is
# rejected or its topic is replaced.
import http.server
import threading

from t import *
from web import *


def request(name, more=""):
    return web.get(f"topics/{name}/messages?group_id={name}{more}")


def poll(name, more="", timeout=10000):
    reply = request(name, f"&timeout={timeout}{more}")
    assert_eq(200, reply.status, f"{reply!r}")
    return "".join(message["value"] for message in reply.json["messages"])


def added_partition():
    make_topic("grown")
    append("grown/0", b"old\n")
    make_group("grown", "auto.offset.reset=latest")
    assert_eq("", poll("grown", timeout=0))
    configure("grown", "num.partitions=2")
    append("grown/1", b"new\n")
    assert_eq("new", poll("grown"))


def lost_response():
    def numbered(*numbers):
        return "".join(poll("lost", f"&max_messages=1&sequence={n}") for n in numbers)

    make_topic("lost")
    append("lost/0", b"a\nb\nc\nd\ne\nf\n")
    assert_eq("abc", numbered(1, 2, 3))
    put("lost/commit", "lost 0 1\n")
    # The client may have either response to request 3, so request 4 also restarts.
    assert_eq("bbc", numbered(3, 4, 5))
    assert_eq("bcbc", numbered(7, 8, 1, 2))
    refused(409, request("lost"), "uncommitted")
    assert_eq("b", poll("lost", "&max_messages=1"))
    assert_eq("b", numbered(1))
    for bad in "0", "-1", "x", "9" * 20:
        refused(400, request("lost", "&sequence=" + bad), "sequence must be")
    refused(400, web.get("topics/lost/messages?sequence=1"), "requires group_id")

    # A client that repeats a failed request gets past deleted records.
    with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, b"delete-records lost 0 4\n")
    wait_until(lambda: b" start=4 " in read("lost/status"))
    refused(409, request("lost", "&sequence=9"), "deleted")
    assert_eq("ef", numbered(9, 10))


def lost_response_without_sequence():
    def commit(partition, offset):
        body = {"topic": "plain", "partitions": [{"partition": partition, "offset": offset}]}
        assert_eq(200, web.post("consumer-groups/plain/offsets", body).status)

    def assert_rejected():
        answer = refused(409, request("plain"), "commit before each poll, or .* sequence")
        assert_eq("ESTALE", answer["errno"])

    make_topic("plain", 2)
    append("plain/0", b"old\n")
    make_group("plain", "auto.offset.reset=latest")
    assert_eq(["", ""], [poll("plain", timeout=0) for _ in range(2)])
    generation = state("plain")["generation"]
    append("plain/0", b"a\nb\nc\nd\n")
    assert_eq("ab", poll("plain", "&max_messages=2"))
    assert_rejected()
    assert_eq("ab", poll("plain", "&max_messages=2"))
    commit(0, 2)
    assert_rejected()
    assert_eq("bc", poll("plain", "&max_messages=2"))
    commit(0, 4)
    assert_eq("d", poll("plain"))
    commit(0, 5)
    append("plain/1", b"e\n")
    assert_eq("e", poll("plain"))
    commit(0, 5)
    assert_rejected()
    assert_eq("e", poll("plain"))
    assert_eq(generation, state("plain")["generation"])


def replaced_topic():
    make_topic("again")
    append("again/0", b"a\n")
    assert_eq("a", poll("again"))
    # The member has read the old topic, has buffered records of it, or has to reopen its stream.
    for value, more in ("b", ""), ("c", ""), ("d", "&decode=true"):
        os.rmdir(topic("again"))
        make_topic("again")
        append("again/0", f"{value}\nx\ny\n".encode())
        assert_eq(value, poll("again", "&max_messages=1" + more))
    assert_errno("ESTALE", put, "again/commit", "again 0 1\n")
    # A topic that is restored from the trash keeps its committed offsets.
    put("again/commit", "again 0 1\n")
    trash = MNT + "/trash/topics/"
    older = set(os.listdir(trash))
    os.rmdir(topic("again"))
    entry, = set(os.listdir(trash)) - older
    os.rename(trash + entry, topic("again"))
    assert_eq("xy", poll("again", "&decode=true"))
    append("again/0", b"z\n")
    assert_errno("ESTALE", put, "again/commit", "again 0 3\n")
    put("again/commit", "again 0 3\n")
    assert_eq("z", poll("again", "&decode=true"))


def work(name, port, script):
    """Runs the example until it gets the record `stop`. Returns the values that it received."""
    run(f"{os.environ['SOURCE']}/examples/http-worker.py", f"http://127.0.0.1:{port}", name, name,
        "sh", "-c", f'v=$(cat); echo $v >>{name}; {script}; [ $v != stop ]', MNT,
        status=1, cwd=CASE_DIR)
    with open(f"{CASE_DIR}/{name}") as f:
        return f.read().split()


def worker_rejected_commit():
    """In a cluster, the worker's first commit fails because a later offset is committed."""
    make_topic("jobs", 2)
    append("jobs/0", b"a\nb\n")
    append("jobs/1", b"c\nstop\n")
    wait_until(lambda: read("jobs/status").count(b" end=2 ") == 2)
    values = work("jobs", web.port, '[ $v != a ] || echo jobs 0 2 >"$0/groups/jobs/commit"')
    assert_eq(["c", "stop"], values[-2:])


class RetryingProxy(http.server.BaseHTTPRequestHandler):
    """Sends every poll twice, and discards the first response."""

    def do_GET(self):
        web.get(self.path + "&max_messages=1")
        self.respond(web.get(self.path + "&max_messages=1"))

    def do_POST(self):
        self.respond(web.post(self.path, self.rfile.read(int(self.headers["Content-Length"]))))

    def respond(self, reply):
        self.send_response_only(reply.status)
        self.end_headers()
        self.wfile.write(reply.body)


def worker_behind_proxy():
    make_topic("far")
    append("far/0", b"a\nb\nc\nstop\n")
    with http.server.HTTPServer(("127.0.0.1", 0), RetryingProxy) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        assert_eq(["a", "b", "c", "stop"], work("far", proxy.server_port, ":"))
        proxy.shutdown()


with Broker(), Web() as web:
    added_partition()
    lost_response()
    lost_response_without_sequence()
    replaced_topic()
    worker_rejected_commit()
    worker_behind_proxy()
