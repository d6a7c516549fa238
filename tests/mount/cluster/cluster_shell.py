#!/usr/bin/env python3
# flags: slow
# Bash reads a group's stream in blocks, and seeks back to the end of each line. Its loop resumes at
# the committed offset when the group coordinator crashes, even if that is the mount's own broker.
import signal

from three import *

LOOP = 'while IFS= read -r line; do echo "${line%% *}"; read -r _ <&3; done <"$0"'
LINES = [str(i) for i in range(15)]


class Worker:
    def __init__(self, node):
        name = f"groups/g{node.number}"
        os.mkdir(node.path(name))
        go, self.go = os.pipe()
        self.process = subprocess.Popen(["bash", "-c", f"exec 3<&{go}; {LOOP}",
                                         node.path(name + "/topics/t@commit=next-read")],
                                        pass_fds=[go], stdout=subprocess.PIPE, text=True)
        os.close(go)

    def next(self):
        """Lets the loop continue. Returns the number of the line that it processes next."""
        os.write(self.go, b"\n")
        return self.process.stdout.readline().strip()


with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    # The first block ends in the middle of a line.
    cluster[1].append("topics/t/0", "".join(f"{i} {'x' * 500}\n" for i in LINES).encode())
    workers = [Worker(node) for node in cluster]
    dealt = [[w.process.stdout.readline().strip(), w.next(), w.next()] for w in workers]
    for _ in range(2):
        parts = cluster[1].read("cluster/partitions").decode()
        leader = re.search(r"topic=__consumer_offsets partition=0 leader=(\d+)", parts)[1]
        os.kill(cluster[int(leader)].pid, signal.SIGKILL)
        for w, lines in zip(workers, dealt):
            lines += [w.next(), w.next()]
        cluster.wait_in_sync("__consumer_offsets")
    for w, lines in zip(workers, dealt):
        while lines[-1] not in (LINES[-1], ""):
            lines.append(w.next())
        assert_eq(LINES, sorted(set(lines), key=lambda line: int(line or -1)), "lines dealt with")
        w.process.kill()
        w.process.wait()
