"""The kill test of the producers and workers on the page "From your language"."""
import fcntl
import os
import pwd
import random
import re
import shutil
import signal
import subprocess
import time
from pathlib import Path

from queues import depth, make_queue
from t import CASE_DIR, append, assert_eq, make_topic, put, records, run, wait_until

ROUNDS = 4
CLASS_PATH = "/usr/share/java/gson.jar:."
VALUE = 'first "job", \\ with ü and "lease":"00"}'
rnd = random.Random(int(os.environ.get("TOPICFS_SEED") or 1))
EXAMPLES = Path(os.environ["SOURCE"], "examples/queue")
FILES = {"bash": "{}.sh", "asyncio": "{}_asyncio.py", "Node.js": "{}.mjs", "Go": "{}.go",
         "Java": "{}.java", "Rust": "rust/src/bin/{}.rs"}


def source_of(language: str, name: str) -> str:
    """The page has the Python programs, and links to the others."""
    if language == "Python":
        page = Path(os.environ["SOURCE"], "docs/guides/languages.md").read_text(encoding="utf-8")
        return re.findall(r"(?s)```python\n(.*?)```", page)[name == "Worker"]
    file = FILES[language].format(name if language == "Java" else name.lower())
    return (EXAMPLES / file).read_text(encoding="utf-8")


def build_rust(name: str, code: str) -> list[str]:
    """Builds with Debian's crates. The cases share the compiled crates, but not the programs."""
    Path("src/bin").mkdir(parents=True, exist_ok=True)
    Path(f"src/bin/{name}.rs").write_text(code, encoding="utf-8")
    shutil.copy(EXAMPLES / "rust/Cargo.toml", ".")
    target = os.environ["CACHE"] + "/cargo"
    os.makedirs(target, exist_ok=True)
    with open(target + ".lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        # A cargo from rustup looks for its toolchain in HOME, which the runner replaces.
        run("cargo", "build", "--quiet", "--offline", "--bin", name, "--target-dir", target,
            "--config", "profile.dev.debug=false",
            "--config", 'source.crates-io.replace-with="debian"',
            "--config", 'source.debian.directory="/usr/share/cargo/registry"',
            cwd=CASE_DIR, limit_s=200, env={"HOME": pwd.getpwuid(os.getuid()).pw_dir})
        shutil.copy(f"{target}/debug/{name}", name)
    return ["./" + name]


def build(language: str, name: str) -> list[str]:
    """Returns the command that runs the Producer or the Worker."""
    code = source_of(language, name)
    if language == "Rust":
        return build_rust(name.lower(), code)
    suffix, interpreter = {"bash": ("sh", "bash"), "Python": ("py", "python3"),
                           "asyncio": ("py", "python3"), "Node.js": ("mjs", "node"),
                           "Go": ("go", None), "Java": ("java", None)}[language]
    with open(f"{name}.{suffix}", "w", encoding="utf-8") as f:
        f.write(code)
    if language == "Go":
        run("go", "build", "-o", name, name + ".go", cwd=CASE_DIR, limit_s=200,
            env={"GOCACHE": os.environ["CACHE"] + "/go", "CGO_ENABLED": "0"})
        return ["./" + name]
    if language == "Java":
        run("javac", "-J-XX:TieredStopAtLevel=1", "-cp", CLASS_PATH, name + ".java", cwd=CASE_DIR,
            limit_s=60)
        return ["java", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-cp", CLASS_PATH, name]
    return [interpreter, f"{name}.{suffix}"]


def output() -> str:
    with open("done", encoding="utf-8", errors="replace") as f:
        return f.read()


def start(command: list[str]) -> subprocess.Popen:
    """Returns when the worker has done a job."""
    before = len(output())
    with open("done", "ab") as out:
        worker = subprocess.Popen(command, stdout=out, start_new_session=True)
    wait_until(lambda: len(output()) > before, 30, "the worker runs")
    return worker


def check(language: str, fault, jobs: int) -> None:
    producer, command = build(language, "Producer"), build(language, "Worker")
    wanted = set()
    with open("done", "w", encoding="utf-8"):
        pass
    run(*producer, VALUE, cwd=CASE_DIR)
    assert_eq(VALUE, records("jobs/0@-1..json")[0]["value"])
    append("jobs/0", b"\xff binary\n")
    for n in range(ROUNDS + 1):
        names = [f"job-{n}-{i}-" for i in range(jobs)]
        wanted.update(names)
        append("jobs/0", "".join(name + "\n" for name in names).encode())
        worker = start(command)
        if n == ROUNDS:
            break
        fault(n if n < 3 else rnd.randrange(3))
        os.killpg(worker.pid, signal.SIGKILL)
        worker.wait()
    wait_until(lambda: not depth("workers"), 60, "the queue is empty")
    assert_eq(set(), wanted - set(re.findall(r"job-\d+-\d+-", output())), language + " has lost")
    assert "with ü and" in output()
    assert re.search(" binary|/yBiaW5hcnk=", output()), language + " has lost a binary job"
    begin = time.monotonic()
    worker.terminate()
    assert worker.wait(20) in (0, 143), language
    print(f"{language} exits {time.monotonic() - begin:.2f} s after SIGTERM")

    append("jobs/0", b"busy\n" * jobs)
    worker = start(command)
    worker.terminate()
    assert worker.wait(20) in (0, 143), language
    assert "leased" not in depth("workers"), language + " has left a job unfinished"
    put("workers/seek", "jobs latest\n")


def check_languages(fault, jobs: int = 150) -> None:
    """Calls fault() with 0, 1 or 2 before each kill of a worker."""
    make_topic("jobs")
    make_queue("workers", "lease.ms=1000", "max.deliveries=0")
    for language in ("bash", "Python", "asyncio", "Node.js", "Go", "Java", "Rust"):
        check(language, fault, jobs)
