#!/usr/bin/env python3
# flags: alone timeout=900 long=proxies
"""Thin clients behind nginx, HAProxy and Traefik, on a cluster with a gateway at each broker.

All connections are cut every 5 seconds, and the gateways are stopped or killed in turn. 20 workers
must run each job of 12 seconds once. `pipe`, `tail -f` and a resumable producer must see no error.
"""

import contextlib
import glob
import itertools
import json
import os
import pathlib
import subprocess
import threading
import time

import nginx
from beside import Beside
from proxies import Proxy, relay
from t import CASE_DIR, TOPICFS, Child, assert_eq, pause, skip, wait_until
from thin import ThinMount, client_options, gateway_options
from three import Cluster, reserved_address

HERE = pathlib.Path(CASE_DIR)
BUILD = pathlib.Path(os.environ["SOURCE"], "build")
CONNECTION_S, RESTART_S, JOB_S = 5, 3, 12
WORKER_CNT, JOB_CNT = 20, 60


@contextlib.contextmanager
def running(address, *argv, **environment):
    if not os.path.exists(argv[0]):
        skip(f"{argv[0]} is not installed; run `make long-proxies`")
    with subprocess.Popen(argv, cwd=HERE, env=os.environ | environment) as process:
        try:
            port = int(address.split(":")[1])
            wait_until(lambda: nginx.is_listening(port), 60)
            yield port
        finally:
            process.kill()


def haproxy(*ports):
    address = reserved_address()
    servers = "".join(f"  server s{port} 127.0.0.1:{port}\n" for port in ports)
    (HERE / "haproxy.cfg").write_text(
        "global\n  maxconn 400\ndefaults\n  mode http\n  timeout connect 2s\n"
        "  timeout client 60s\n  timeout server 60s\n  option redispatch 1\n"
        f"listen topicfs\n  bind {address}\n{servers}")
    return running(address, BUILD / "haproxy/usr/sbin/haproxy", "-db", "-f", "haproxy.cfg",
                   LD_LIBRARY_PATH=":".join(glob.glob(f"{BUILD}/haproxy/usr/lib/*-linux-gnu")))


def traefik(*ports):
    """It has no retries and no health checks, so clients also get its 502."""
    address = reserved_address()
    servers = [{"url": f"http://127.0.0.1:{port}"} for port in ports]
    (HERE / "traefik-routes.yaml").write_text(json.dumps({"http": {
        "routers": {"topicfs": {"rule": "PathPrefix(`/`)", "service": "topicfs"}},
        "services": {"topicfs": {"loadBalancer": {"servers": servers}}}}}))
    return running(address, BUILD / "traefik/bin/traefik", "--entrypoints.web.address=" + address,
                   "--providers.file.filename=traefik-routes.yaml",
                   "--global.checknewversion=false", "--global.sendanonymoususage=false")


@contextlib.contextmanager
def cutting_proxy(port):
    """Yields the port of a proxy that cuts all connections periodically."""
    def serve(client):
        relay(client, port)

    def cut():
        while not ended.wait(CONNECTION_S):
            proxy.switch(serve)

    ended, cutter = threading.Event(), threading.Thread(target=cut)
    with Proxy(serve) as proxy:
        cutter.start()
        try:
            yield proxy.port
        finally:
            ended.set()
            cutter.join()


def start_gateway(node, address):
    return Beside("http", "--data", node.data, *gateway_options()[:2], listen=address, mount=None)


def produce(path, stop):
    fd, cnt = os.open(path, os.O_WRONLY | os.O_APPEND), 0
    while not stop.exists():
        os.write(fd, b"%d" % cnt)
        os.write(fd, b"\n")
        cnt += 1
        if cnt % 10 == 0:
            os.fsync(fd)
            pause(0.05)
    os.fsync(fd)
    os.close(fd)
    return cnt


def prepare(name):
    for topic in "jobs", "in", "out":
        os.mkdir(local.path(f"topics/{name}-{topic}"))
        cluster.wait_in_sync(f"{name}-{topic}")
    local.make_group(name)
    local.append(f"groups/{name}/config", b"mode=queue\nmax.deliveries=3\n")
    local.append(f"topics/{name}-jobs/0", b"".join(b"%d\n" % n for n in range(JOB_CNT)))
    cluster.converge()


def restart_gateways_until(is_done):
    deadline = time.monotonic() + 3 * JOB_S * JOB_CNT / WORKER_CNT
    for turn in itertools.count():
        pause(RESTART_S)
        if is_done():
            return
        assert time.monotonic() < deadline, "the jobs have not finished"
        node = cluster[turn % 3 + 1]
        (gateways[node].kill if turn % 2 else gateways[node].stop)()
        pause(1)
        gateways[node] = start_gateway(node, addresses[node])


def check(name, url, stack):
    def start(output, *argv):
        with open(HERE / f"{name}.{output}", "ab") as out, open(errors, "ab") as err:
            process = subprocess.Popen(argv, stdout=out, stderr=err, cwd="/")
        stack.callback(process.wait)
        stack.callback(process.kill)
        return process

    def text(output):
        return (HERE / f"{name}.{output}").read_bytes()

    errors, stop, options = HERE / f"{name}.errors", HERE / f"{name}.stop", client_options(url)
    prepare(name)
    errors.touch()
    stack.callback(lambda: print(errors.read_text()[:5000]))
    # Traefik answers 404 until it has loaded its routes.
    wait_until(lambda: not subprocess.call([TOPICFS, "file", *options, "ls", "schemas"]), 60)
    mount = stack.enter_context(ThinMount(name, url))
    job = f'read -r n; echo "$n $TOPICFS_JOB_DELIVERIES"; sleep {JOB_S}'
    commands = [start("runs", TOPICFS, "work", *options, name, name + "-jobs", "--",
                      "sh", "-c", job) for _ in range(WORKER_CNT)]
    commands.append(start("pipe", TOPICFS, "pipe", *options, "--batch=100000", name + "-pipe",
                          name + "-in", name + "-out", "--", "sh", "-c",
                          f"sleep {CONNECTION_S + 1}; cat"))
    start("tail", "tail", "-n+1", "-f", mount.path(f"topics/{name}-in/0"))
    producer = stack.enter_context(
        Child(produce, mount.path(f"topics/{name}-in/producers/p"), stop))
    wait_until(lambda: len(text("runs").splitlines()) >= WORKER_CNT, 60, "the first jobs")
    members = pathlib.Path(local.path(f"groups/{name}-pipe/members"))
    pipe_members = wait_until(lambda: members.exists() and os.listdir(members), 60)
    restart_gateways_until(
        lambda: local.read(f"groups/{name}/offsets/{name}-jobs/0").split()[:1] == [b"%d" % JOB_CNT])
    stop.touch()
    wanted = b"".join(b"%d\n" % n for n in range(producer.result(60)))
    wait_until(lambda: len(text("tail")) >= len(wanted) <= len(local.read(f"topics/{name}-out/0")),
               120, "the last lines")
    assert_eq([wanted] * 3, [text("tail"), *(local.read(f"topics/{name}-{topic}/0")
                                             for topic in ("in", "out"))])
    assert_eq(sorted(b"%d 1" % n for n in range(JOB_CNT)), sorted(text("runs").splitlines()))
    assert_eq(pipe_members, os.listdir(members))
    for command in commands:
        command.terminate()
    assert_eq({0}, {command.wait(60) for command in commands})
    assert_eq("", errors.read_text())
    print(f"{name}: {JOB_CNT} jobs and {len(wanted.split())} lines")


with Cluster() as cluster:
    local = cluster[1]
    addresses = {node: reserved_address() for node in cluster}
    gateways = {node: start_gateway(node, address) for node, address in addresses.items()}
    try:
        for label, balance in ("nginx", nginx.proxy), ("haproxy", haproxy), ("traefik", traefik):
            with (balance(*(gateway.port for gateway in gateways.values())) as front,
                  cutting_proxy(front) as entrance, contextlib.ExitStack() as clients):
                check(label, f"http://127.0.0.1:{entrance}", clients)
    finally:
        for gateway in gateways.values():
            gateway.kill()
