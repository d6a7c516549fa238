#!/usr/bin/env python3
# flags: timeout=900 long=java-apps
# Two instances of a Kafka Streams application with exactly_once_v2 count exactly, and keep running,
# through a record that outlasts its transaction, a suspension just before a commit, an operator's
# abort, a killed coordinator and expired transactional IDs. The transaction timeout is first below
# the session timeout, and then above it with spread coordinators.
import contextlib
import glob
import os
import pathlib
import signal

from java_apps import Program, compile_program, kafka_cluster
from t import CASE_DIR, allow_log, assert_eq, wait_until

KEYS, STEP = "abcd", 5


class Application:
    def __init__(self, stack: contextlib.ExitStack, name: str, timeout_ms: int) -> None:
        self.name, self.count = name, 0
        c.create(name + "-in", 2)
        c.create(name + "-out", 2)
        self.instances = {
            i: stack.enter_context(Program(i, "kafka-apps", "CountingApp", c.servers, name, i,
                                           str(timeout_ms))) for i in (name + "1", name + "2")}

    def wait_for(self, condition, what: str) -> None:
        def is_met() -> object:
            for program in self.instances.values():
                assert program.process.poll() is None, program.output()[-3000:]
            return condition()
        print(self.name, "waits until", what, flush=True)
        wait_until(is_met, 120, what)

    def feed(self) -> None:
        for key in KEYS:
            lines = "".join(f"{key} {self.count + n + 1}\n" for n in range(STEP))
            c.cluster[1].append(f"topics/{self.name}-in/by-key/{key}", lines.encode())
        self.count += STEP

    def verify(self) -> None:
        wanted = sorted(f"{key} {n} {n}" for key in KEYS for n in range(1, self.count + 1))
        self.wait_for(lambda: len(c.lines(self.name + "-out")) >= len(wanted), "all is counted")
        assert_eq(wanted, c.lines(self.name + "-out"))

    @contextlib.contextmanager
    def held_at(self, fault: str):
        """Yields the instance that waits at the fault."""
        pathlib.Path(CASE_DIR, fault).touch()
        self.feed()
        self.wait_for(lambda: glob.glob(f"{CASE_DIR}/{fault}.*"), f"an instance reaches {fault}")
        (path,) = glob.glob(f"{CASE_DIR}/{fault}.*")
        yield self.instances[path.rsplit(".")[-1]]
        os.unlink(path)
        self.feed()
        self.verify()


def timeout_cnt() -> int:
    return sum(node.said().count("it was open for longer") for node in c.cluster)


def suspend(app: Application) -> None:
    """The instance commits as soon as its successor has restored the state."""
    def restore_cnt() -> int:
        return other.output().count("Finished restoring changelog")

    with app.held_at("suspend") as victim:
        (other,) = (p for p in app.instances.values() if p is not victim)
        before = restore_cnt()
        victim.process.send_signal(signal.SIGSTOP)
        app.wait_for(lambda: restore_cnt() > before, "the successor has restored the state")
        victim.process.send_signal(signal.SIGCONT)


def remove_ids() -> bool:
    for path in glob.glob(c.cluster[1].path("transactions/*")):
        with contextlib.suppress(OSError):
            os.rmdir(path)
    return not os.listdir(c.cluster[1].path("transactions"))


def check(name: str, timeout_ms: int) -> None:
    with contextlib.ExitStack() as stack:
        app = Application(stack, name, timeout_ms)
        app.wait_for(lambda: all("Restored and ready" in p.output()
                                 for p in app.instances.values()), "both have a task")
        app.feed()
        app.verify()
        suspend(app)
        before = timeout_cnt()
        with app.held_at("slow"):
            app.wait_for(lambda: timeout_cnt() > before, "the transaction has timed out")
        with app.held_at("suspend"):
            for txn in os.listdir(c.cluster[1].path("transactions")):
                c.cluster[1].append(f"transactions/{txn}/control", b"abort\n")
        with app.held_at("suspend"):
            lost = c.cluster[int(c.cluster[1].status("__consumer_offsets")[0]["leader"])]
            lost.restart(kills=True)
        c.cluster.wait_in_sync("__consumer_offsets")
        app.wait_for(remove_ids, "the transactional IDs are removed")
        app.feed()
        app.verify()
        for program in app.instances.values():
            program.finish()
        assert_eq(len(KEYS) * app.count, len(c.lines(name + "-out")))


allow_log(".")
compile_program("kafka_streams_faults", "kafka-apps")
with kafka_cluster() as c:
    check("short", 4000)
    c.cluster[1].append("cluster/control", b"spread\n")
    wait_until(lambda: len({p["leader"] for p in c.cluster[1].status("__consumer_offsets")}) == 3,
               60)
    check("long", 20000)
