"""The workload of an indexed topic; see hosts_workload.py."""
from hosts_workload import *

KEYS = "abcd"


class KeyWrites(Workload):
    """Conditional writes to a key and reads of its value are linearizable."""

    topics = {"keys": DEFAULT + " key.index=true segment.bytes=16384",
              "keys-plain": "key.index=true sync=false"}

    def clients(self):
        return [(self.compete_for_keys, node, via, name) for name in self.topics
                for via, nodes in (("mount", self.site.mounts), ("http", self.site.hosts))
                for node in nodes]

    @staticmethod
    def read_value(node, via: str, directory: str) -> int | None:
        """Returns the offset after the value, 0 if there is none, or None after an error."""
        if via == "http":
            result, record = try_http(node, directory + "/value")
            return record["offset"] + 1 if result == "ok" else None
        try:
            # A host that is down has no mount, and its ENOENT says nothing about the key.
            with opened(node.path(directory), os.O_PATH) as parent:
                try:
                    fd = os.open("value.json", os.O_RDONLY, dir_fd=parent)
                except FileNotFoundError:
                    return 0
                with open(fd, "rb") as f:
                    return json.load(f)["offset"] + 1
        except OSError:
            return None

    def compete_for_keys(self, node, via, name):
        ends = dict.fromkeys(KEYS, 0)
        while running(0.3):
            key, t0 = random.choice(KEYS), now()
            directory = f"topics/{name}/keys/{key}"
            end = self.read_value(node, via, directory) if random.random() < 0.8 else None
            if end is not None:
                ends[key] = end
                self.log("read", t0, "read", topic=name, node=node.number, key=key, end=end)
            expected = random.choice([ends[key]] * 8 + [0, ends[key] + 1])
            value, deletes, t0 = f"v{next(serial)}", random.random() < 0.2, now()
            body = {"value": None if deletes else value, "headers": {"id": value}}
            if via == "mount":
                result = try_write(node, f"{directory}/all@{expected}.json",
                                   json.dumps(body) + "\n")
            else:
                result = try_http(node, f"{directory}/messages?expected_offset={expected}", body)[0]
            self.log("put", t0, result, topic=name, key=key, expected=expected, value=value,
                     deletes=deletes)

    def contents(self, node, directory):
        """A header identifies each record, because a tombstone has no value."""
        return {(r["partition"], r["offset"]): r["headers"]["id"]
                for r in map(json.loads, node.read(directory + "/all@earliest..json").splitlines())}

    @staticmethod
    def ask_porcupine(rows):
        text = "\n".join(json.dumps({"Result": row["result"], "Offset": row.get("expected"),
                                     "End": row.get("end"), "Deletes": row.get("deletes"),
                                     "Call": int(row["t0"] * 1e6), "Return": int(row["t1"] * 1e6)})
                         for row in rows)
        return run("build/linear", "key", stdin=text.encode(), cwd=SOURCE,
                   limit_s=90).decode().strip()

    def check_key(self, name: str, key: str, ends: dict[str, int]) -> list[dict]:
        puts = self.history("put", topic=name, key=key)
        stored = sorted((r["value"] for r in puts if r["value"] in ends), key=ends.__getitem__)
        self.forbid(f"{name}: mounts on which the key {key} differs from a scan",
                    (node.number for node in self.site.mounts if stored != list(
                        self.contents(node, f"topics/{name}/keys/{key}").values())))
        rows = [r for r in puts if r["result"] == "EEXIST"]
        # An unknown write that is in the log took effect at some time after its call.
        rows += [r | {"result": "ok", "end": ends[r["value"]],
                      "t1": r["t1"] if r["result"] == "ok" else now()}
                 for r in puts if r["value"] in ends]
        rows += [r for r in self.history("read", topic=name, key=key)
                 if not self.scenario.may_be_stale(r)]
        self.forbid(f"{name}: Porcupine's objections to {len(rows)} operations on {key}",
                    {self.ask_porcupine(rows)} - {"Ok"}, name == "keys")
        if len(stored) > 1:
            stale = {"result": "read", "end": ends[stored[0]], "t0": now(), "t1": now()}
            assert_eq("Illegal", self.ask_porcupine([*rows, stale]), "with a stale read")
        return rows

    def check(self):
        for name in self.topics:
            log = self.final(name)
            self.check_puts(name, log, name == "keys")
            ends = {value: offset + 1 for (_, offset), value in log.items()}
            checked = Counter(r["result"] for key in KEYS for r in self.check_key(name, key, ends))
            print(f"{name}: Porcupine checked {dict(checked)}")
            assert_eq({"ok", "EEXIST", "read"}, set(checked), "kinds of operations")
