"""A cluster whose brokers have separate hosts, which can lose power.

Each host has a network namespace, a boot ID, and a file system on a drive with a volatile write
cache (tests/mount/hosts/drive.c). The case runs in private namespaces, and its network has no route
to anywhere else.
"""
import ctypes
import struct
import uuid

from links import enter_network
from three import *

ROOT = CASE_DIR + "/hosts"
CERTS, NAMES = ROOT + "/certs", ROOT + "/names"
SUBNET = "10.77.0"
CLONE_NEWNS, MNT_DETACH = 0x20000, 2
FS_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2  # the same on ext4 and XFS
MKFS = {"ext4": "mkfs.ext4 -q -F -b 4096 -J size=16 -E nodiscard,assume_storage_prezeroed=1",
        "xfs": "mkfs.xfs -q -f -K"}
SETTINGS = ("journal.bytes=8388608", "offsets.topic.num.partitions=6",
            "log.cleaner.backoff.ms=2s", "log.retention.check.interval.ms=2s",
            f"remote.storage.url=file://{ROOT}/bucket")
RECOVERY_S = 120
libc = ctypes.CDLL(None)


def command(words: str, *more: str, **how):
    """Runs a program. Only the arguments in `more` can contain spaces."""
    return run(*words.split(), *more, cwd="/", limit_s=60, **how)


def detach(path: str) -> None:
    libc.umount2(os.fsencode(path), MNT_DETACH)


def enter_mount_namespace() -> None:
    if libc.unshare(CLONE_NEWNS):
        skip("there are no mount namespaces here")
    command("mount --make-rprivate /")


def release_other_cases() -> None:
    """Drops this namespace's copies of their mounts, which would keep the file systems alive."""
    with open("/proc/self/mountinfo", encoding="utf-8", errors="surrogateescape") as f:
        paths = [line.split()[4].replace("\\040", " ") for line in f]
    for path in paths:
        if "/topicfs test " in path:
            detach(path)


def table(node: Node, name: str) -> list[dict[str, str]]:
    """Parses a status file."""
    return [dict(re.findall(r"(\w+)=(\S*)", line))
            for line in node.read(name).decode().splitlines()]


class Drive:
    def __init__(self, path: str) -> None:
        self.path, self.device, self.fd = path, "", -1
        os.mknod(path)
        self.process = subprocess.Popen([os.environ["BUILD"] + "/tests/mount/hosts/drive", "1024",
                                         str(random.getrandbits(30)), path])
        wait_until(lambda: os.path.getsize(path), READY_S, "the drive is ready")

    def attach(self) -> None:
        """Powers the drive on. The kernel frees its loop device at the last close."""
        self.process.send_signal(signal.SIGUSR2)
        self.device = command("losetup --find --show -b 4096", self.path).decode().strip()
        self.fd = os.open(self.device, os.O_RDONLY)
        command("losetup --detach", self.device)

    def release(self) -> None:
        os.close(self.fd)

    def is_attached(self) -> bool:
        name = f"/sys/block/{os.path.basename(self.device)}/loop/backing_file"
        with contextlib.suppress(OSError), open(name, encoding="utf-8") as f:
            return f.read().strip() == self.path
        return False

    def cut_power(self) -> None:
        self.process.send_signal(signal.SIGUSR1)

    def stall(self, is_stalled: bool) -> None:
        self.process.send_signal(signal.SIGTSTP if is_stalled else signal.SIGCONT)


class Host(Node):
    """A broker with both gateways."""

    def __init__(self, number: int, members: str) -> None:
        super().__init__(number, members, ())
        self.name, self.members = f"h{number}", members
        self.dir = f"{ROOT}/{self.name}"
        self.fs, self.mnt, self.data = (f"{self.dir}/{name}" for name in ("fs", "mnt", "fs/data"))
        self.ip, self.old_ips = f"{SUBNET}.{number}", []
        self.enter = f"nsenter --net=/run/netns/{self.name}"
        os.makedirs(self.fs)
        self.drive = Drive(self.dir + "/drive")

    def boot(self, mkfs: str = "", keeps_boot_id: bool = False) -> None:
        if not keeps_boot_id:
            with open(self.dir + "/boot_id", "w", encoding="ascii") as f:
                print(uuid.uuid4(), file=f)
        self.drive.attach()
        if mkfs:
            command(mkfs, self.drive.device)
        command("mount", self.drive.device, self.fs)
        self.drive.release()
        command(f"ip netns add {self.name}")
        command(f"ip link add {self.name} up master br0 type veth peer name eth0 "
                f"address 02:00:00:00:00:{self.number:02x} netns {self.name}")
        for device in "lo", "eth0":
            command(f"{self.enter} ip link set {device} up")
        for ip in self.ip, *self.old_ips:
            command(f"{self.enter} ip address add {ip}/24 dev eth0")
        self.drop()
        self.start()

    def drop(self, *sources: str) -> None:
        """Silently drops the packets from these addresses, and those to its earlier addresses."""
        rules = [f"ip saddr {ip} drop;" for ip in sources]
        rules += [f"ip daddr {ip} drop;" for ip in self.old_ips]
        command(f"{self.enter} nft", "flush ruleset; table ip faults { chain incoming { "
                f"type filter hook input priority 0; iif lo accept; {' '.join(rules)} }}; }}")

    def start(self, **how) -> None:
        self.argv = [
            *self.enter.split(), "unshare", "--mount", "--propagation", "unchanged", "sh", "-c",
            'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"', self.dir + "/boot_id",
            TOPICFS, "broker", "--node", str(self.number), "--listen", f"{self.name}:9311",
            "--cluster", self.members, "--certs", CERTS, "--data", self.data, "--mount", self.mnt,
            *THREADED, "--kafka", f"{self.ip}:9092", "--advertise", f"{self.name}:9092",
            "--http", f"{self.ip}:8080", "--anonymous", *(f"--set={s}" for s in SETTINGS)]
        super().start(**how)

    def send(self, number: int) -> list[int]:
        """Signals the supervisor and its descendants, and returns their pids."""
        pids = [self.process.pid] if self.process and self.process.poll() is None else []
        for pid in pids:
            pids += child_pids(pid)  # noqa: B909, the loop also visits the children
        # Children come first, because those of an exiting process get another parent.
        for pid in reversed(pids):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        return pids

    def kill(self) -> None:
        self.send(signal.SIGSTOP)
        pids = self.send(signal.SIGKILL)
        wait_until(lambda: all(map(has_ended, pids)), STOP_S, f"{self.name} has no processes")
        detach(self.mnt)

    def finish_power_cut(self) -> None:
        # XFS may have shut itself down already.
        with contextlib.suppress(OSError), opened(self.fs, os.O_RDONLY) as fd:
            assert os.path.ismount(self.fs), "only the host's own file system may be shut down"
            fcntl.ioctl(fd, FS_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        command(f"ip link delete {self.name}")  # before the kill, so that no peer sees a reset
        self.kill()
        command(f"ip netns delete {self.name}")
        detach(self.fs)
        wait_until(lambda: not self.drive.is_attached(), 60, "the page cache is dropped")


class Site:
    """The hosts, and a client-only mount on the clients' machine, which never fails."""

    def __init__(self, cnt: int, file_system: str) -> None:
        enter_network()
        enter_mount_namespace()
        release_other_cases()
        for directory in ROOT, "/run":
            os.makedirs(directory, exist_ok=True)
            command("mount -t tmpfs hosts", directory)
        os.mkdir(ROOT + "/bucket")
        numbers = range(1, cnt + 1)
        self.hosts = [Host(n, ",".join(f"{m}@h{m}:9311" for m in numbers)) for n in numbers]
        # The drives stay behind. The last process of a namespace unmounts its file systems, and a
        # drive would then wait for itself.
        enter_mount_namespace()
        command("mount --make-shared", ROOT)
        self.mkfs = MKFS[file_system]
        self.client = Mount("client", [])
        self.client.argv[-1:] = [self.addresses(9311), "--certs", CERTS, "--name", "client"]
        self.mounts = [*self.hosts, self.client]

    def addresses(self, port: int) -> str:
        return ",".join(f"{host.name}:{port}" for host in self.hosts)

    def publish_names(self) -> None:
        """Overwrites the file in one call, so that a lookup never finds it empty."""
        lines = "".join(f"{host.ip:15} {host.name}\n" for host in self.hosts)
        with opened(NAMES, os.O_WRONLY | os.O_CREAT) as fd:
            os.write(fd, f"127.0.0.1 localhost\n{lines}".encode())

    def __enter__(self) -> "Site":
        self.publish_names()
        with open(ROOT + "/nsswitch", "w", encoding="ascii") as f:
            print("hosts: files", file=f)
        command("mount --bind", NAMES, "/etc/hosts")
        command("mount --bind", ROOT + "/nsswitch", "/etc/nsswitch.conf")
        command("ip link add br0 up address 02:00:00:00:00:fe type bridge")
        command(f"ip address add {SUBNET}.254/24 dev br0")
        command("", TOPICFS, "cert", "--uids", "all", CERTS, f"client@{SUBNET}.254",
                *(f"{host.number}@{host.name}" for host in self.hosts))
        for host in self.hosts:
            host.boot(self.mkfs)
        self.wait_healthy()
        self.client.start()
        self.client.wait_ready()
        return self

    def __exit__(self, kind, value, trace) -> None:
        self.client.kill()
        for host in self.hosts:
            host.drive.stall(False)
            host.kill()
            detach(host.fs)
            host.drive.process.kill()
            host.drive.process.wait()

    def others(self, host: Host) -> list[Host]:
        return [other for other in self.hosts if other is not host]

    def cut_power(self, victims: list[Host]) -> None:
        """No victim can react to the failure of another one."""
        for host in victims:
            host.send(signal.SIGSTOP)
        for host in victims:
            host.drive.cut_power()
        for host in victims:
            host.finish_power_cut()

    def problems(self, host: Host) -> list:
        """The brokers and partitions that this host does not consider healthy."""
        try:
            brokers, partitions = table(host, "cluster/brokers"), table(host, "cluster/partitions")
            controller = table(host, "cluster/controller")[0]
        except OSError as e:
            return [e]
        if controller["id"] == "0" or "state" in controller:
            return [controller]
        if [b["state"] for b in brokers] != ["up"] * len(self.hosts):
            return [brokers]
        return [p for p in partitions
                if p["leader"] == "0" or p.keys() & {"state", "lagging", "unfit"}
                or set(p["isr"].split(",")) != set(p["replicas"].split(","))]

    def wait_healthy(self) -> None:
        await_none(lambda: [p for host in self.hosts for p in self.problems(host)],
                   "the cluster is healthy")

    def wait_balanced(self) -> None:
        await_none(lambda: [p for p in table(self.hosts[0], "cluster/partitions")
                            if p["topic"][0] != "_" and p["leader"] != p["replicas"].split(",")[0]],
                   "the preferred replicas lead")

    def choose(self, role: str) -> Host:
        """Returns the "controller" or an "other" host, which is a coordinator if possible."""
        first = self.hosts[0]
        controller = self.hosts[int(table(first, "cluster/controller")[0]["id"]) - 1]
        if role == "controller":
            return controller
        coordinators = {int(p["leader"]) for p in table(first, "cluster/partitions")
                        if p["topic"] == "__consumer_offsets"}
        others = self.others(controller)
        return random.choice([host for host in others if host.number in coordinators] or others)


def await_none(obstacles, what: str) -> None:
    """Like wait_until(), but it polls rarely, and its failure lists the remaining obstacles."""
    end = time.monotonic() + RECOVERY_S
    while found := obstacles():
        if time.monotonic() > end:
            fail(f"not within {RECOVERY_S} s: {what}: {found!r:.1500}")
        pause(0.5)
