"""Root directories with nothing of topicfs but the unpacked archive. They need root.

    root = Root("bullseye")       # a writable view of build/root-bullseye; "busybox" has only that
    root.run("topicfs --version")
"""
import ctypes
import shutil
import stat

from links import enter_network
from t import *

CLONE_NEWNS = 0x20000
BUILD = os.environ["SOURCE"] + "/build"
ENVIRONMENT = {"PATH": "/opt/topicfs/bin:/usr/bin:/bin",
               "TOPICFS_TEST_RUN": os.environ["TOPICFS_TEST_RUN"]}


def enter_namespaces() -> None:
    """The roots' mounts and addresses then exist only for this case."""
    enter_network()
    if ctypes.CDLL(None).unshare(CLONE_NEWNS):
        skip("there are no mount namespaces here")
    run("mount", "--make-rprivate", "/", cwd="/")


def native_archive() -> str:
    """Returns the archive that `make long-archive` has built."""
    with open(os.environ["SOURCE"] + "/packaging/debian/changelog", encoding="utf-8") as f:
        version = f.read().split()[1].strip("()")
    architecture = run("dpkg", "--print-architecture", cwd="/").decode().strip()
    return f"{BUILD}/topicfs-{version}-linux-{architecture}.tar.gz"


class Root:
    def __init__(self, name: str) -> None:
        self.path = f"{CASE_DIR}/{name}"
        os.mkdir(self.path)
        if name == "busybox":
            os.mkdir(self.path + "/bin")
            shutil.copy(shutil.which("busybox"), self.path + "/bin")
            run("chroot", self.path, "/bin/busybox", "ln", "/bin/busybox", "/bin/sh", cwd="/")
        else:
            for part in "upper", "work":
                os.mkdir(f"{self.path}.{part}")
            run("mount", "-t", "overlay", "-o", f"lowerdir={BUILD}/root-{name},"
                f"upperdir={name}.upper,workdir={name}.work", "overlay", name, cwd=CASE_DIR)
        for directory in "dev", "proc", "etc", "opt", "tmp":
            os.makedirs(f"{self.path}/{directory}", exist_ok=True)
        run("mount", "-t", "proc", "proc", self.path + "/proc", cwd="/")
        run("mount", "-t", "tmpfs", "-o", "mode=755", "dev", self.path + "/dev", cwd="/")
        for device in "/dev/null", "/dev/fuse":
            os.mknod(self.path + device, stat.S_IFCHR, os.stat(device).st_rdev)
            os.chmod(self.path + device, 0o666)
        if name == "busybox":
            self.run("for name in $(busybox --list); do [ -e /bin/$name ] ||"
                     " busybox ln -s busybox /bin/$name; done")

    def write(self, path: str, text: str, mode: str = "w") -> None:
        os.makedirs(os.path.dirname(self.path + path), exist_ok=True)
        with open(self.path + path, mode, encoding="utf-8") as f:
            f.write(text)

    def read(self, path: str) -> str:
        with open(self.path + path, encoding="utf-8") as f:
            return f.read()

    def start(self, *argv: str, env: dict[str, str] | None = None, uid: int = 0,
              **files: object) -> subprocess.Popen:
        def enter() -> None:
            os.chroot(self.path)
            os.chdir("/")
            os.setgid(uid)
            os.setuid(uid)

        return subprocess.Popen(argv, preexec_fn=enter, env=ENVIRONMENT | (env or {}),
                                stdin=subprocess.DEVNULL, **files)

    def output(self, *argv: str, status: int = 0, **how: object) -> str:
        process = self.start(*argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **how)
        said = process.communicate(timeout=60)[0].decode()
        assert_eq(status, process.returncode, f"{argv}: {said}")
        return said

    def run(self, script: str, **how: object) -> str:
        return self.output("/bin/sh", "-euc", script, **how)

    def unpack(self, archive: str, directory: str) -> None:
        os.mkdir(self.path + directory)
        run("tar", "-xf", archive, "--strip-components=1", "-C", self.path + directory, cwd="/")


@contextlib.contextmanager
def broker(root: Root, home: str, *options: str, **how):
    """Yields the supervisor and a function that returns its log."""
    root.run(f"mkdir -p {home}/mnt", **how)
    path = f"{CASE_DIR}/log.{len(os.listdir(CASE_DIR))}"
    with open(path, "wb") as log:
        process = root.start("topicfs", "broker", "--mount", f"{home}/mnt", "--data",
                             f"{home}/data", *options, stderr=log, **how)

    def said() -> str:
        with open(path, encoding="utf-8") as f:
            return f.read()

    def is_ready() -> bool:
        assert process.poll() is None, said()
        return said().count(": ready") > ("--kafka" in options) + ("--http" in options)

    try:
        wait_until(is_ready, READY_S, "the broker is ready")
        yield process, said
    finally:
        process.terminate()
        status = process.wait(STOP_S)
    assert_eq(0, status, said())
