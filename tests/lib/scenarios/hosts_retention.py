"""Workloads that delete or move records; see hosts_workload.py."""
import glob

from hosts_workload import *


class Compaction(Workload):
    """Every replica keeps the last value of each key."""

    topics = {"table": "flush.messages=1 cleanup.policy=compact segment.bytes=4096 "
                       "min.cleanable.dirty.ratio=0.01"}

    def clients(self):
        return [(self.update, node) for node in self.site.mounts]

    def update(self, node):
        """Keys fall out of use, so that their last values pass through many compactions."""
        while running(0.4):
            number, t0 = next(serial), now()
            record = {"key": f"{node.number}-{number // 50}", "value": str(number)}
            self.log("put", t0, try_write(node, "topics/table/0.json", json.dumps(record) + "\n"),
                     **record)

    def backlog(self):
        logs = {host.name: self.contents(host, "topics/table") for host in self.site.hosts}
        return [f"{name} has not compacted" for name, log in logs.items() if len(log) > max(log)[1]]

    def check(self):
        last = {row["key"]: row["value"] for row in self.history("put", result="ok")}
        unknown = {row["value"] for row in self.history("put", result="unknown")}
        for node in self.site.mounts:
            stored = {r["key"]: r["value"]
                      for r in map(json.loads, node.read("topics/table/0.json").splitlines())}
            self.forbid(f"keys with a wrong value on mount {node.number}",
                        (key for key in last | stored
                         if stored.get(key) != last.get(key) and stored.get(key) not in unknown))


class Tiering(Workload):
    """Records survive their move to the object store, which never loses power."""

    topics = {"tiered": FLUSHED + " remote.storage.enable=true segment.bytes=2048 "
                                  "local.retention.bytes=1"}

    def clients(self):
        return [(self.write_to_mount, node, "tiered") for node in self.site.mounts[-2:]]

    def backlog(self):
        """The first segments must have left the brokers."""
        return glob.glob(f"{glob.escape(ROOT)}/h*/fs/data/tiered-*/{0:020}.meta")

    def check(self):
        assert all(int(p["remote_bytes"]) for p in self.site.hosts[0].status("tiered"))
        self.check_puts("tiered", self.final("tiered"))


class Trash(Workload):
    """A topic keeps its records while it is deleted and restored under changing names."""

    topics = {"bin": FLUSHED}

    def clients(self):
        return [(self.delete_and_restore,)]

    @staticmethod
    def find(node):
        return [path for parent in ("topics", "trash/topics")
                for path in glob.glob(parent + "/bin*", root_dir=node.mnt)]

    def delete_and_restore(self):
        while running(0.3):
            node, value, t0 = random.choice(self.site.hosts), f"v{next(serial)}", now()
            for path in self.find(node)[:1]:
                if path.startswith("trash"):
                    target = node.path(random.choice(["topics/bin", "topics/bin-2"]))
                    self.log("restore", t0, attempt(os.rename, node.path(path), target))
                elif random.random() < 0.3:
                    self.log("delete", t0, attempt(os.rmdir, node.path(path)))
                else:
                    result = try_write(node, f"{path}/{random.choice(PARTITIONS)}", value + "\n")
                    self.log("put", t0, result, topic="bin", value=value)

    def check(self):
        (path,) = self.find(self.site.hosts[0])
        parent, name = os.path.split(path)
        self.check_puts("bin", self.final(name, parent))
        changes = [row for row in self.history(result="ok") if row["op"] != "put"]
        unknown = [row["t1"] for row in self.history(result="unknown") if row["op"] != "put"]
        self.forbid("deletions or restores that were undone",
                    (b for a, b in itertools.pairwise(changes) if a["op"] == b["op"]
                     and not any(a["t0"] - 60 < t < b["t1"] for t in unknown)))


class DeleteRecords(Workload):
    """Deleted records never return."""

    topics = {"trimmed": "flush.messages=1"}

    def clients(self):
        return [(self.delete,), *((self.read_start, node) for node in self.site.mounts)]

    def delete(self):
        while running(0.3):
            node = random.choice(self.site.hosts)
            try_write(node, "topics/trimmed/0", "r\n" * 3)
            for record in try_records(node, "topics/trimmed/0@-2..json")[:1]:
                offset, t0 = record["offset"], now()
                result = try_write(node, "cluster/control", f"delete-records trimmed 0 {offset}\n")
                self.log("delete", t0, result, offset=offset)

    def read_start(self, node):
        while running():
            t0 = now()
            for record in try_records(node, "topics/trimmed/0@earliest..json")[:1]:
                self.log("read", t0, node=node.number, offset=record["offset"])

    def check(self):
        deletions = self.history("delete", result="ok")
        self.forbid("reads of deleted records",
                    (row for row in self.history("read") if not self.scenario.may_be_stale(row)
                     and any(d["t1"] < row["t0"] and d["offset"] > row["offset"]
                             for d in deletions)))
