"""Runs the container image under podman, isolated from the machine's own containers and networks.

    with Podman(directory, "build") as podman:
        podman.start("broker", "--env", "TOPICFS_ANONYMOUS=true", podman.image)
        podman.address("broker")

Podman() builds the image from the programs in the build directory. It moves the calling process
into new network and mount namespaces, with no route or name server outside them. Images, volumes
and networks are stored below the directory.
"""
import contextlib
import ctypes
import glob
import json
import os
import shutil
import subprocess

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
# The test runner copies this file out of the tree, and sets SOURCE.
SOURCE = os.environ.get("SOURCE") or os.path.abspath(f"{os.path.dirname(__file__)}/../..")
NETWORK = "test"
# A local address on which nothing listens. Podman would replace a loopback one with public servers.
NO_NAME_SERVER = "10.88.255.1"

# runc and cgroupfs also work on a machine without systemd, or with cgroups v1. Podman's default
# limits can exceed those of the caller.
CONTAINERS_CONF = """
[containers]
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
log_driver = "k8s-file"
env = {tags}
http_proxy = false
base_hosts_file = "none"
[network]
network_backend = "netavark"
network_config_dir = "{directory}/networks"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
lock_type = "file"
tmp_dir = "/run/libpod"
"""
STORAGE_CONF = """
[storage]
driver = "vfs"
graphroot = "{directory}/storage"
runroot = "/run/containers"
"""


class PodmanError(Exception):
    pass


def call(*argv, stdin=b"", check=True, limit_s=60, **options):
    done = subprocess.run(argv, input=stdin, capture_output=True, timeout=limit_s, check=False,
                          **options)
    if check and done.returncode:
        raise PodmanError(f"{argv} exited with {done.returncode}: {done.stderr.decode()}")
    return done


class Podman:
    def __init__(self, directory, build):
        if os.geteuid() or not shutil.which("podman"):
            raise PodmanError("this needs root and podman; see `packaging/tools/setup containers`")
        if ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET):
            raise PodmanError("cannot create namespaces")
        call("mount", "--make-rprivate", "/")
        call("mount", "-t", "tmpfs", "tmpfs", "/run")
        call("ip", "link", "set", "lo", "up")
        call("ip", "address", "add", NO_NAME_SERVER, "dev", "lo")
        # Podman cannot handle spaces in its paths.
        self.directory = "/run/test"
        os.mkdir(self.directory)
        os.makedirs(directory, exist_ok=True)
        call("mount", "--bind", directory, self.directory)
        self.cgroup = f"topicfs-test-{os.getpid()}"
        self.run_options = ["--pull=never", "--cgroups=no-conmon",
                            f"--cgroup-parent=/{self.cgroup}"]
        # The test runner finds the processes of an interrupted case by these variables.
        tags = json.dumps([f"{name}={value}" for name, value in os.environ.items()
                           if name.startswith("TOPICFS_TEST_")])
        for name, text in ("CONTAINERS_CONF", CONTAINERS_CONF), (
                "CONTAINERS_STORAGE_CONF", STORAGE_CONF):
            os.environ[name] = self.write(name, text.format(directory=self.directory, tags=tags))
        self.hosts = {"localhost": "127.0.0.1"}
        call("mount", "--bind", self.write_hosts(), "/etc/hosts")
        call("mount", "--bind", self.write("resolv.conf", f"nameserver {NO_NAME_SERVER}\n"),
             "/etc/resolv.conf")
        self.archive = f"{self.directory}/image.tar"
        call(f"{SOURCE}/packaging/tools/image", build, self.archive)
        self.image = self("load", "--quiet", "--input", self.archive).split()[-1]
        self("network", "create", "--internal", "--subnet=10.89.0.0/24", NETWORK)

    def write(self, name, text):
        """Creates a file that containers can read, and returns its path."""
        path = f"{self.directory}/{name}"
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w") as f:
            f.write(text)
        os.chmod(path, 0o644)
        return path

    def share(self, name):
        """Creates a directory that propagates mounts. It needs a mount of its own, because runc
        makes the mount with the containers' storage private."""
        path = f"{self.directory}/{name}"
        os.mkdir(path)
        os.chmod(path, 0o755)
        call("mount", "--bind", "--make-shared", path, path)
        return path

    def write_hosts(self):
        return self.write("hosts", "".join(f"{a} {name}\n" for name, a in self.hosts.items()))

    def add_host(self, name, address):
        """Defines a host name for the caller and its children. Containers do not see it."""
        self.hosts[name] = address
        self.write_hosts()

    def __call__(self, *argv, **options):
        return call("podman", *argv, **options).stdout.decode()

    def run(self, *argv, **options):
        """Runs a container without a network until it exits. Returns the completed process."""
        return call("podman", "run", *self.run_options, "--rm", "--interactive", "--network=none",
                    *argv, **options)

    def start(self, name, *argv):
        self("run", *self.run_options, "--detach", "--name", name, "--network", NETWORK, *argv)

    def inspect(self, name):
        return json.loads(self("container", "inspect", name))[0]

    def address(self, name):
        (network,) = self.inspect(name)["NetworkSettings"]["Networks"].values()
        return network["IPAddress"]

    def pids(self, name):
        """The container's processes, as the caller sees them. Its pid 1 is the first."""
        pid = self.inspect(name)["State"]["Pid"]
        with open(f"/proc/{pid}/task/{pid}/children") as f:
            return [pid, *map(int, f.read().split())]

    def log(self, name):
        done = call("podman", "logs", name)
        return (done.stdout + done.stderr).decode()

    def stop(self, name):
        """Sends SIGTERM, and returns the exit status."""
        self("stop", "--time=30", name)
        return self.inspect(name)["State"]["ExitCode"]

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        if kind:
            for name in self("ps", "--all", "--format={{.Names}}").split():
                print(f"--- {name}\n{self.log(name)[-4000:]}")
        self("rm", "--all", "--force", "--depend", "--time=0")
        for pattern in f"/sys/fs/cgroup/*/{self.cgroup}", f"/sys/fs/cgroup/{self.cgroup}":
            for path in glob.glob(f"{pattern}/*/") + glob.glob(pattern):
                with contextlib.suppress(FileNotFoundError):
                    os.rmdir(path)
