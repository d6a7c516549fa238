#!/usr/bin/env python3
# flags: slow timeout=240
# Writers in C, Go, Java, Node and a shell each keep a file open across kills and reloads of the
# broker. No write fails, and each line is stored once and in order.
import shutil
from t import *

RESTARTS = 12

# Each program takes a partition, its own name, and the path of a file that signals it to stop. It
# prints the number of lines that it wrote.
C = r"""
#include <stdio.h>
#include <time.h>
#include <unistd.h>
#include <fcntl.h>

int main(int argc, char **argv)
{
	char line[100];
	int fd = open(argv[1], O_WRONLY | O_APPEND), cnt = 0;

	for (; access(argv[3], F_OK); cnt++) {
		int len = snprintf(line, sizeof(line), "%s %d\n", argv[2], cnt);

		if (write(fd, line, len) != len) {
			perror("write");
			return 1;
		}
		nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
	}
	return printf("%d\n", cnt) < 0 || close(fd);
}
"""
GO = """
package main

import (
	"os"
	"strconv"
	"time"
)

func main() {
	f, err := os.OpenFile(os.Args[1], os.O_WRONLY|os.O_APPEND, 0)
	cnt := 0
	for ; err == nil; cnt++ {
		if _, gone := os.Stat(os.Args[3]); gone == nil {
			break
		}
		_, err = f.WriteString(os.Args[2] + " " + strconv.Itoa(cnt) + "\\n")
		time.Sleep(time.Millisecond)
	}
	if err == nil {
		err = f.Close()
	}
	if err != nil {
		println(err.Error())
		os.Exit(1)
	}
	os.Stdout.WriteString(strconv.Itoa(cnt) + "\\n")
}
"""
JAVA = """
import java.io.*;
import java.nio.file.*;

public class Writer {
    public static void main(String[] args) throws Exception {
        int cnt = 0;
        try (OutputStream out = new FileOutputStream(args[0], true)) {
            for (; !Files.exists(Path.of(args[2])); cnt++) {
                out.write((args[1] + " " + cnt + "\\n").getBytes());
                java.util.concurrent.locks.LockSupport.parkNanos(1000000);
            }
        }
        System.out.println(cnt);
    }
}
"""
NODE = """
const fs = require('fs');
const [path, name, end] = process.argv.slice(2);
const out = fs.createWriteStream(path, { flags: 'a' });
let cnt = 0;
out.on('error', (e) => { console.error(e); process.exit(1); });
function next() {
    if (fs.existsSync(end))
        out.end(() => console.log(cnt));
    else
        out.write(`${name} ${cnt++}\\n`, () => setTimeout(next, 1));
}
next();
"""
SHELL = """
exec 3>>"$1"
n=0
while [ ! -e "$3" ]; do
    echo "$2 $n" >&3
    n=$((n + 1))
done
echo $n
"""


def source(name, text):
    with open(f"{CASE_DIR}/{name}", "w") as f:
        f.write(text)
    return f"{CASE_DIR}/{name}"


def built(*argv):
    run(*argv, cwd=CASE_DIR, limit_s=120,
        env={"GOCACHE": os.environ["CACHE"] + "/go", "GOFLAGS": "-mod=mod",
             "GOTOOLCHAIN": "local"})


def programs():
    """Returns {name: argv} for the programs whose language is installed."""
    found = {"shell": ["bash", "-eu", source("writer.sh", SHELL)]}
    if shutil.which("cc"):
        built("cc", "-o", "c", source("writer.c", C))
        found["c"] = [CASE_DIR + "/c"]
    if shutil.which("go"):
        built("go", "build", "-o", "go-writer", source("writer.go", GO))
        found["go"] = [CASE_DIR + "/go-writer"]
    if shutil.which("java"):
        found["java"] = ["java", source("Writer.java", JAVA)]
    if shutil.which("node"):
        found["node"] = ["node", source("writer.js", NODE)]
    return found


all_programs = programs()
print(*all_programs)
with Broker() as broker:
    make_topic("t", len(all_programs))
    writers = [subprocess.Popen([*argv, topic(f"t/{i}"), name, CASE_DIR + "/end"],
                                stdout=subprocess.PIPE)
               for i, (name, argv) in enumerate(all_programs.items())]
    for turn in range(RESTARTS):
        before = [os.path.getsize(topic(f"t/{i}")) for i in range(len(writers))]
        wait_until(lambda: all(os.path.getsize(topic(f"t/{i}")) > size  # pylint: disable=W0640
                               for i, size in enumerate(before)), 30, "all write on")
        if turn % 2:
            run(TOPICFS, "reload", MNT, cwd="/")
        else:
            killed = broker.pid
            os.kill(killed, signal.SIGKILL)
            wait_until(lambda: broker.pid not in (killed,  # pylint: disable=W0640
                                                  broker.process.pid))
    with open(CASE_DIR + "/end", "w"):
        pass
    for i, (name, writer) in enumerate(zip(all_programs, writers)):
        said = writer.communicate(timeout=30)[0]
        assert_eq(0, writer.returncode, "status of " + name)
        wanted = "".join(f"{name} {n}\n" for n in range(int(said))).encode()
        assert wanted == read(f"t/{i}"), f"{name}: {said} lines, and something else is there"
