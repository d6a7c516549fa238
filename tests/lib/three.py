"""A three-broker cluster for mount cases. `from three import *` also imports all of t.py.

    with Cluster() as cluster:
        os.mkdir(cluster[1].path("topics/t"))
        cluster[2].append("topics/t/0", b"one\n")
        cluster.converge("t")
        cluster[3].kill()
"""
import collections
import fcntl
import random
import shutil
import socket

from t import *

NODES = (1, 2, 3)
PORTS = range(12000, 32000)  # below the ephemeral port range


def release(commit: str) -> str:
    """Returns the binary of an earlier release. Skips the case if it has not been built."""
    path = f"{os.environ['SOURCE']}/build/release/{commit}/build/topicfs"
    if not os.path.exists(path):
        skip(f"make test-slow builds release {commit}")
    return path


def is_free(port: int) -> bool:
    try:
        socket.create_server(("127.0.0.1", port)).close()
        return True
    except OSError:
        return False


def ports_in_a_row(cnt: int) -> int:
    """Reserves `cnt` consecutive ports and returns the first. No other case of this test run gets
    them, and they are not ephemeral ports, so a broker can restart on its port."""
    with open(os.path.dirname(CASE_DIR) + "/ports", "a+", encoding="utf-8") as f:
        fcntl.flock(f, fcntl.LOCK_EX)
        f.seek(0)
        port = int(f.read() or random.choice(PORTS))
        while not all(is_free(port + i) for i in range(cnt)):
            port = port + 1 if port + cnt in PORTS else PORTS[0]
        f.truncate(0)
        f.write(str(port + cnt if port + 2 * cnt in PORTS else PORTS[0]))
    return port


# Filling three journals of the default size would take most of a short case's CPU time.
SMALL_JOURNAL = ("--set", "journal.bytes=8388608") if "TOPICFS_SHORT" in os.environ else ()


def free_ports(cnt: int) -> list[int]:
    return [ports_in_a_row(1) for _ in range(cnt)]


def reserved_address() -> str:
    """Returns an address on which a gateway can restart. Any process could take an ephemeral port
    while the gateway is down."""
    return f"127.0.0.1:{ports_in_a_row(1)}"


class Node:
    """One broker. Its stderr goes to CASE_DIR/log.N."""

    def __init__(self, number: int, cluster: str, options: tuple[str, ...]) -> None:
        self.number = number
        self.mnt, self.data = f"{CASE_DIR}/mnt{number}", f"{CASE_DIR}/data{number}"
        self.log = f"{CASE_DIR}/log.{number}"
        listen = dict(entry.split("@") for entry in cluster.split(","))[str(number)]
        self.port = int(listen.rsplit(":", 1)[1])
        self.group = None  # group ID of its process; None to inherit it
        self.argv = [TOPICFS, "broker", "--mount", self.mnt, "--data", self.data, "--node",
                     str(number), "--listen", listen, "--cluster", cluster, *SMALL_JOURNAL,
                     *THREADED, *options]
        self.process = None

    def path(self, name: str) -> str:
        return f"{self.mnt}/{name}"

    def start(self, **how) -> None:
        argv = list(self.argv)
        # On a busy test machine, a probation would move leaders that the case has placed.
        if argv[:2] == [TOPICFS, "broker"]:
            argv[2:2] = ["--set", "broker.lag.time.max.ms=0"]
        os.makedirs(self.data, exist_ok=True)
        os.makedirs(self.mnt, exist_ok=True)
        with open(self.log, "ab") as log:
            self.begin = log.tell()
            self.process = subprocess.Popen(argv, stderr=log, stdin=subprocess.DEVNULL,
                                            group=self.group, **how)

    def said(self) -> str:
        with open(self.log, encoding="utf-8", errors="replace") as log:
            log.seek(self.begin)
            return log.read()

    def is_ready(self) -> bool:
        if self.process.poll() is not None:
            fail(f"broker {self.number} ended with {self.process.returncode}: {self.said()[-500:]}")
        return ": ready" in self.said()

    def wait_ready(self) -> None:
        wait_until(self.is_ready, READY_S, f"broker {self.number} is ready")

    @property
    def pid(self) -> int:
        """Returns the pid of the broker process, which is the supervisor's child."""
        return serving(self.process.pid)

    def kill(self) -> None:
        """Kills the supervisor and the broker, and removes the mount that they leave."""
        pid = self.pid
        self.process.kill()
        self.process.wait()
        wait_until(lambda: has_ended(pid), STOP_S, "the broker is gone")
        subprocess.run(["umount", "-l", self.mnt], stderr=subprocess.DEVNULL, check=False)

    def stop(self) -> None:
        self.process.terminate()
        assert_eq(0, self.process.wait(STOP_S), f"status of broker {self.number}")

    def install(self, binary: str) -> None:
        """Replaces this node's programs, as a package does. The next start or reload uses them."""
        directory = f"{CASE_DIR}/bin{self.number}"
        os.makedirs(directory, exist_ok=True)
        for suffix in ("", "-bucket", "-mirror"):
            if os.path.exists(binary + suffix):
                shutil.copy(binary + suffix, f"{directory}/new")
                os.rename(f"{directory}/new", f"{directory}/topicfs{suffix}")
        self.argv[0] = f"{directory}/topicfs"

    def assert_runs_installed(self) -> None:
        assert_eq(os.stat(self.argv[0]).st_ino, os.stat(f"/proc/{self.pid}/exe").st_ino,
                  f"inode of the program of {self.number}")

    def restart(self, kills: bool = False) -> None:
        (self.kill if kills else self.stop)()
        self.start()
        self.wait_ready()

    def reload(self) -> None:
        run(TOPICFS, "reload", self.mnt, cwd="/", limit_s=60)

    def wipe(self) -> None:
        shutil.rmtree(self.data)

    def append(self, name: str, what: bytes) -> None:
        """Appends with a single write."""
        with opened(self.path(name), os.O_WRONLY | os.O_APPEND) as fd:
            assert_eq(len(what), os.write(fd, what), "bytes written")

    def make_group(self, name: str) -> None:
        """Creates a group with commit=next-read, which Python's reads need."""
        os.mkdir(self.path("groups/" + name))
        self.append(f"groups/{name}/config", b"commit=next-read\n")

    def read(self, name: str) -> bytes:
        with open(self.path(name), "rb", buffering=0) as f:
            return f.readall()

    def status(self, topic_name: str) -> list[dict[str, str]]:
        return [dict(word.split("=", 1) for word in line.split())
                for line in self.read(f"topics/{topic_name}/status").decode().splitlines()]


def kill_together(*nodes: Node) -> None:
    """Kills brokers so that none of them reacts to another's exit, for example by an election."""
    for node in nodes:
        os.kill(node.pid, signal.SIGSTOP)
    for node in nodes:
        node.kill()


class Mount(Node):
    """A client-only mount of the brokers at these ports."""

    def __init__(self, name: str, ports: list[int], *options: str) -> None:
        # pylint: disable=super-init-not-called
        self.number = name
        self.mnt, self.data = f"{CASE_DIR}/mnt-{name}", f"{CASE_DIR}/none"
        self.log = f"{CASE_DIR}/log.{name}"
        self.group = None
        self.argv = [TOPICFS, "mount", "--mount", self.mnt, "--bootstrap",
                     ",".join(f"127.0.0.1:{port}" for port in ports), *options]
        self.process = None

    def __enter__(self) -> "Mount":
        self.start()
        self.wait_ready()
        return self

    def __exit__(self, kind, value, trace) -> None:
        if kind:
            self.kill()
        else:
            self.stop()


class BucketMount(Mount):
    """A read-only mount of an object store."""

    def __init__(self, name: str, url: str, *options: str) -> None:
        super().__init__(name, [])
        self.argv = [TOPICFS, "mount", "--mount", self.mnt, "--bucket", url, *options]

    def snapshot(self) -> dict[str, str]:
        return dict(word.split("=") for word in self.read("cluster/controller").decode().split())


class Cluster:
    def __init__(self, *options: str, nodes: tuple[int, ...] = NODES,
                 listed: tuple[int, ...] = NODES) -> None:
        self.list = ",".join(f"{n}@127.0.0.1:{port}"
                             for n, port in zip(listed, free_ports(len(listed))))
        self.nodes = {n: Node(n, self.list, options) for n in nodes}

    def __getitem__(self, number: int) -> Node:
        return self.nodes[number]

    def __iter__(self):
        return iter(self.nodes.values())

    def __enter__(self) -> "Cluster":
        for node in self:
            node.start()
        for node in self:
            node.wait_ready()
        self.converge()
        return self

    def __exit__(self, kind, value, trace) -> None:
        for node in self:
            if node.process and node.process.poll() is None:
                if kind:
                    node.kill()
                else:
                    node.stop()

    def wait_in_sync(self, topic_name: str, cnt: int = 3) -> None:
        """Waits until every mount reports `cnt` in-sync replicas."""
        def is_so() -> bool:
            return all(len(part["isr"].split(",")) == cnt for node in self
                       if node.process.poll() is None for part in node.status(topic_name))
        wait_until(is_so, 20, f"{cnt} replicas of {topic_name} are in sync")
        self.converge(topic_name)

    def converge(self, *topic_names: str, mounts: tuple[Mount, ...] = ()) -> None:
        """Waits until every running broker and these mounts show what any of them shows now: all
        metadata, and the records of these topics. Call it between acting on one and looking at
        another. It also returns under load, but not while one of them is paused or cut off."""
        nodes = [node for node in (*self, *mounts) if node.process and node.process.poll() is None]

        def reach(measure, what: str) -> None:
            goal = collections.Counter()
            for node in nodes:
                goal |= measure(node)
            wait_until(lambda: all(measure(node) >= goal for node in nodes), 30,
                       f"every broker has {what}")

        reach(lambda node: collections.Counter(applied=int(re.search(
            rb"\ntopicfs_metadata_applied_records (\d+)", node.read("metrics"))[1])),
            "applied the metadata")
        for name in topic_names:
            reach(lambda node: collections.Counter(
                {part["partition"]: int(part["end"]) for part in node.status(name)}),
                f"the records of {name}")
