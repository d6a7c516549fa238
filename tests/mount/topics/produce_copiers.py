#!/usr/bin/env python3
# flags: slow timeout=120 follower thin
# Every program that copies a file with an invalid line to a topic fails, however it repeats the
# bytes, and stores nothing after that line.
import pwd
import shutil

from families import family
from t import *

SOURCE = CASE_DIR + "/orders.json"
RUST = """fn main() -> std::io::Result<()> {
    let args: Vec<String> = std::env::args().collect();
    let mut output = std::fs::OpenOptions::new().write(true).open(&args[2])?;
    std::io::copy(&mut std::fs::File::open(&args[1])?, &mut output).map(|_| ())
}"""
SHELL = 'cp "$0" "$1"', 'cat "$0" >"$1"', 'cat "$0" >>"$1"', 'cat "$0" | cat >"$1"'
PYTHON = "import shutil, sys; shutil.copyfile(*sys.argv[1:])"
NODE = ("fs.copyFileSync(process.argv[1], process.argv[2])",
        "fs.createReadStream(process.argv[1]).pipe(fs.createWriteStream(process.argv[2]))")


def check(*command: str) -> None:
    # The second file takes several writes, and its invalid line is in none of the first.
    for bad, cnt in (4, 10), (9000, 10000):
        with open(SOURCE, "w", encoding="utf-8") as f:
            f.writelines(f'{{"value":{"NaN" if i == bad else i}}}{" " * 150}\n' for i in range(cnt))
        for file in "0.json", "producers/p.json":
            name = f"t{next(numbers)}"
            make_topic(name)
            assert run(*command, SOURCE, topic(f"{name}/{file}"), status=None)[0], (command, file)
            assert_errors_line(f" EINVAL .*topics/{name}/{file}: ")
            values = read(name + "/0").split()
            assert_eq([b"%d" % i for i in range(min(bad, len(values)))], values, str(command))


with Broker():
    numbers = iter(range(1000))
    for tools in "gnu", "busybox", "uutils":
        with family(tools):
            for script in SHELL:
                check("sh", "-c", script)
    check(sys.executable, "-c", PYTHON)
    for script in NODE if shutil.which("node") else ():
        check("node", "-e", script)
    if shutil.which("rustc"):
        # rustup looks for its toolchain in HOME, which the runner replaces.
        run("rustc", "-o", CASE_DIR + "/copy", "-", stdin=RUST.encode(), cwd=CASE_DIR, limit_s=60,
            env={"HOME": pwd.getpwuid(os.getuid()).pw_dir})
        check(CASE_DIR + "/copy")
