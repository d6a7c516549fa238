"""Runs the examples of a manual page and compares their output with the page.

    with make_run() as directory:
        check_page("docs/start/tutorial.md", directory)

Every ```console block is a transcript. A line that starts with "$ " is a command, lines that start
with "> " continue it, and the lines after that are its output. The commands of a page run in order
in one bash, so variables, descriptors and background jobs carry over. Other blocks are not run.

The comparison ignores the values in VARYING. A command that only reads is repeated until its output
matches, because a background job or another broker may still be working. `tail -f` is stopped when
it has printed as many lines as the page shows.

To put the real output into the pages: REWRITE_PAGES=1 make check-mount CASE=manual_tutorial
"""
import difflib
import shutil
import tempfile

from links import enter_network
from t import *

SOURCE = os.environ["SOURCE"]
REWRITE = bool(os.environ.get("REWRITE_PAGES"))
COMMAND_S = 40
SETTLE_S = 2 if REWRITE else 15

BLOCK = re.compile(r"(?ms)^```console\n(.*?)^```$")
STEP = re.compile(r"(?m)^\$ (.*\n(?:> .*\n)*)((?:(?!\$ ).*\n)*)")
READS_ONLY = re.compile(r"(cat|cut|grep|ls|sort|stat|tail|wc) [^>&;]*")
VARYING = [
    # A line of the errors file: only its errno and its path are compared.
    (r"(?m)^\S+Z (E[A-Z0-9]+) uid=\d+ pid=\d+ tid=\d+ (\S+): .*$", r"\1 \2"),
    (r"\d{4}-\d\d-\d\dT[\d:.]+Z", "TIME"),
    (r'"timestamp":\d{13}', '"timestamp":TIME'),
    (r'"dlq.timestamp":"\d{13}"', '"dlq.timestamp":TIME'),
    # AGE_MS of a group that has lag.
    (r"(?m)^(\S+ \d+ [-\d]+ \d+ [1-9]\d* \S+) \d+$", r"\1 AGE"),
    # A busy machine can cause another election. A partition's size includes its batch metadata,
    # which is written a few milliseconds after the records.
    (r"\b(epoch|size)=\d+", r"\1=N"),
    (r"\btopic_instance=[0-9a-f]{16}", "topic_instance=HEX"),
]


def comparable(output):
    for regex, replacement in VARYING:
        output = re.sub(regex, replacement, output)
    return output


def checkout():
    """Returns a new directory with the parts of a built source tree that the examples use.

        The examples name the default ports, so they get a network namespace of their own.
    """
    for program in ("curl", "kcat"):
        if not shutil.which(program):
            skip(f"no {program} here")
    if not os.access("/dev/fuse", os.R_OK | os.W_OK):
        skip("/dev/fuse is not there for this user")
    enter_network()
    directory = tempfile.mkdtemp(dir=CASE_DIR)
    os.symlink(os.path.dirname(TOPICFS), f"{directory}/build")
    os.symlink(f"{SOURCE}/examples", f"{directory}/examples")
    return directory


@contextlib.contextmanager
def make_run():
    """Yields a checkout in which the broker and the gateways of `make run` are ready."""
    directory = checkout()
    with open(LOG, "ab") as log:
        start = log.tell()
        servers = subprocess.Popen([f"{SOURCE}/packaging/tools/run", "build/topicfs",
                                    "mnt", "data"],
                                   cwd=directory, stdin=subprocess.DEVNULL, stderr=log)

    def are_ready():
        with open(LOG, "rb") as log:
            log.seek(start)
            said = log.read()
        return all(name + b": ready" in said for name in (b"broker", b"http", b"kafka"))

    try:
        wait_until(are_ready, READY_S, "the broker and the gateways are ready")
        yield directory
    finally:
        servers.terminate()
        status = servers.wait(STOP_S)
    assert_eq(0, status, "exit status of make run")


class Shell:
    """A bash that runs one command at a time. Its background jobs end with it."""

    def __init__(self, directory):
        self.outputs = tempfile.mkdtemp(dir=CASE_DIR)
        self.count = 0
        self.bash = subprocess.Popen(
            ["bash"], cwd=directory, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            env=os.environ | {"LC_ALL": "C", "OUTPUTS": self.outputs, "no_proxy": "127.0.0.1"})

    def run(self, command):
        """Returns the exit status, and stdout and stderr as a terminal would show them."""
        self.count += 1
        self.bash.stdin.write(f'{{ {command}}} </dev/null >"$OUTPUTS/{self.count}" 2>&1; echo $?\n')
        self.bash.stdin.flush()
        if not select.select([self.bash.stdout], [], [], COMMAND_S)[0]:
            fail(f"did not end within {COMMAND_S} s: {command}")
        status = int(self.bash.stdout.readline() or fail(f"the shell exited at: {command}"))
        with open(f"{self.outputs}/{self.count}", encoding="utf-8") as f:
            output = f.read()
        # The pages omit job notices, and an interactive shell prints no line numbers.
        output = re.sub(r"(?m)^bash: line \d+: +\d+ (Killed|Terminated).*\n", "", output)
        output = re.sub(r"(?m)^bash: line \d+: ", "bash: ", output)
        return status, output if output.endswith("\n") or not output else output + "\n"

    def close(self):
        try:
            self.bash.communicate("kill $(jobs -p) 2>/dev/null; wait\n", STOP_S)
        finally:
            self.bash.kill()


def run_step(shell, page, typed, shown):
    """Runs one command. Returns the output that belongs on the page."""
    command = typed.replace("\n> ", "\n")
    if command.startswith("tail -f "):
        command = (f"{{ head -n {len(shown.splitlines())}; }} < <(exec {command.strip()})\n"
                   "kill $! 2>/dev/null || :\n")
    deadline = time.monotonic() + SETTLE_S
    while True:
        status, output = shell.run(command)
        if comparable(output) == comparable(shown):
            if status not in (0, 128 + signal.SIGTERM) and not shown:  # `wait` follows `kill`
                fail(f"{page}: exit status {status} without a message: {command}")
            return output if REWRITE else shown
        if not READS_ONLY.fullmatch(command) or time.monotonic() >= deadline:
            break
        pause(0.02)
    if not REWRITE:
        lines = difflib.unified_diff(shown.splitlines(True), output.splitlines(True), page, "real")
        fail(f"{page}: other output than on the page: {command}{''.join(lines)}")
    return output


def check_page(page, directory):
    with open(f"{SOURCE}/{page}", encoding="utf-8") as f:
        text = f.read()
    assert BLOCK.search(text), f"{page} has no examples"

    def run_block(block):
        assert block[1].startswith("$ "), f"{page}: a transcript starts without a command"
        steps = [f"$ {typed}{run_step(shell, page, typed, shown)}"
                 for typed, shown in STEP.findall(block[1])]
        return f"```console\n{''.join(steps)}```"

    with contextlib.closing(Shell(directory)) as shell:
        text = BLOCK.sub(run_block, text)
    if REWRITE:
        with open(f"{SOURCE}/{page}", "w", encoding="utf-8") as f:
            f.write(text)
