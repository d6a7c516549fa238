"""Thin clients over TLS: a thin mount next to a client-only mount, and idle workers."""
import contextlib
import functools
import os
import pathlib
import re
import resource
import select
import shutil
import ssl
import subprocess
import time

from rows_cluster import Cluster
from rows_queue import drain, write
from sides import MOUNTS, READY_LIMIT_S, Failed, Mount, die_with_parent, touch

# isort: split
import files_wire
import thin_wire

WORKERS = 2000
TOKEN = "benchmark"
os.environ["no_proxy"] = "127.0.0.1," + os.environ.get("no_proxy", "")


@contextlib.contextmanager
def servers(bench):
    """Yields a new broker with the topic `jobs` and the queue `q`, its gateway, and that port."""
    certs, tokens = bench.sub("thin-certs"), pathlib.Path(bench.sub("thin-certs/tokens"))
    with contextlib.ExitStack() as stack:
        touch([bench.broker_path, "cert", "--uids", "all", certs, "1@127.0.0.1,localhost",
               "client@localhost"])
        stack.callback(shutil.rmtree, certs)
        for path, text in (tokens, f"{TOKEN} {os.getuid()}"), (tokens.with_name("token"), TOKEN):
            path.touch(0o600)
            path.write_text(text)
        cluster = Cluster(bench, "thin", (1,), lambda _: ["--certs", certs])
        stack.callback(cluster.close)
        cluster.start()
        node = cluster.nodes[1]
        touch(["mkdir", node.dir + "/topics/jobs", node.dir + "/groups/q"])
        write(node.dir + "/groups/q/config", b"mode=queue\ncommit=next-read\n")
        gateway = stack.enter_context(subprocess.Popen(
            [bench.broker_path, "http", "--data", cluster.data_dirs[0], "--listen", "127.0.0.1:0",
             "--tokens", tokens, "--tls-cert", certs + "/1.pem", "--tls-key", certs + "/1.key",
             "--max-connections", str(2 * WORKERS)],
            stderr=subprocess.PIPE, text=True, preexec_fn=die_with_parent))
        stack.callback(gateway.terminate)
        is_ready = select.select([gateway.stderr], [], [], READY_LIMIT_S)[0]
        line = gateway.stderr.readline() if is_ready else "no output"
        if not (found := re.search(r"ready: .*:(\d+)/", line)):
            raise Failed("the gateway is not ready: " + line)
        yield node, gateway, int(found[1])


def on_mount(bench, is_thin, measure):
    certs = bench.sub("thin-certs")
    with servers(bench) as (node, _, port):
        options = (["--url", f"https://127.0.0.1:{port}", "--ca-file", certs + "/ca.pem",
                    "--token-file", certs + "/token"] if is_thin else
                   ["--bootstrap", node.argv[node.argv.index("--listen") + 1],
                    "--certs", certs, "--name", "client"])
        mount = Mount([bench.broker_path, "mount", "--mount", bench.sub("thin"), *options],
                      bench.sub("thin"), bench.sub("thin.log"))
        MOUNTS.append(mount)
        try:
            mount.start()
            return measure(bench, mount.dir)
        finally:
            mount.stop()
            MOUNTS.remove(mount)


def bulk_write(bench, top):
    return bench.client("append", "--path", top + "/topics/jobs/{}", "--size", 64 << 10,
                        "--bytes", bench.bulk_len)


def bulk_read(bench, top):
    bulk_write(bench, top)
    return bench.client("read", "--path", top + "/topics/jobs/0", "--seconds", bench.seconds)


def appends(bench, top):
    return bench.client("append", "--path", top + "/topics/jobs/{}", "--seconds", bench.seconds)


def queue(bench, top):
    return drain(bench, "-mount", top, "queue16")


def shell_loop(options, bench, top):
    """A bash loop reads 2,000 records of 100 bytes from a new group."""
    touch(["bash", "-ec", 'mkdir "$0/groups/g"; printf "%099d\\n" {1..2000} >>"$0/topics/jobs/0"',
           top])
    loop = 'n=0; while read -r _; do n=$((n + 1)); done <"$0"; [ $n = 2000 ]'
    start = time.monotonic()
    touch(["bash", "-c", loop, f"{top}/groups/g/topics/jobs@until=end{options}"])
    return {"ops": 2000, "seconds": time.monotonic() - start}


def shell_loop_on(mount, options, bench):
    measure = functools.partial(shell_loop, options)
    if mount != "broker":
        return on_mount(bench, mount == "thin", measure)
    with servers(bench) as (node, _, _):
        return measure(bench, node.dir)


def shell_row(bench, Row, Metric):
    mounts = "broker", "client-only", "thin"
    arms = {mount: functools.partial(shell_loop_on, mount, "", bench) for mount in mounts}
    arms["next-read"] = functools.partial(shell_loop_on, "broker", ",commit=next-read", bench)
    return Row("group-shell", "group", arms, [
        Metric("`while read` in bash", "rate", "/s", over="broker", under="next-read"),
        *(Metric(f"the same on a {mount} mount", "rate", "/s", over=mount, under="broker",
                 least=0.5) for mount in mounts[1:])], rounds=3)


def start_worker(via):
    """Opens the files of `topicfs work`, and waits for a job as it does."""
    ack, stream = thin_wire.Channel(via), thin_wire.Channel(via)
    ack.ask(files_wire.OPEN, "groups/q/ack", flags=os.O_WRONLY)
    stream.ask(files_wire.OPEN, "groups/q/topics/jobs.json", flags=os.O_NONBLOCK)
    with contextlib.suppress(BlockingIOError):
        stream.ask(files_wire.READ, size=65536)
    stream.send(files_wire.WAIT)
    return ack


def idle_workers(bench):
    """The gateway's peak memory, with one WebSocket for each worker."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with servers(bench) as (_, gateway, port), contextlib.ExitStack() as stack:
        tls = ssl.create_default_context(cafile=bench.sub("thin-certs/ca.pem"))
        try:
            acks = []
            while len(acks) < WORKERS:
                acks += [start_worker(stack.enter_context(thin_wire.WebSocket(port, TOKEN, tls)))
                         for _ in range(WORKERS // 5)]
                # This also keeps the earlier workers from timing out.
                for ack in acks:
                    ack.ask(files_wire.FSTAT)
        except (OSError, thin_wire.Ended, thin_wire.Rejected) as why:
            raise Failed(repr(why)) from why
        status = pathlib.Path(f"/proc/{gateway.pid}/status").read_text()
        return {"rss": int(re.findall(r"VmHWM:\s*(\d+)", status)[0])}


def rows(bench, Row, Metric):
    def compare(key, measure, title, metric, unit, least=None):
        arms = {name: functools.partial(on_mount, bench, name == "topicfs", measure)
                for name in ("client-only", "topicfs")}
        return Row(key, "thin", arms, [Metric("thin mount: " + title, metric, unit,
                                              under="client-only", least=least)], rounds=3,
                   is_reported=True)

    return [compare("thin-read", bulk_read, "bulk reads", "bytes", "MB/s", 0.5),
            compare("thin-write", bulk_write, "64 KiB writes", "bytes", "MB/s", 0.5),
            compare("thin-append", appends, "single appends", "rate", "/s"),
            compare("thin-queue", queue, "queue with 16 workers", "queue16", "/s", 0.6),
            shell_row(bench, Row, Metric),
            Row("thin-idle", "thin", {"topicfs": functools.partial(idle_workers, bench)}, [
                Metric("HTTP gateway with 2,000 idle workers", "rss", "KiB", limit=200 * 1024)],
                rounds=1)]
