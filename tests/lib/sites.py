"""Named clusters with Kafka gateways, and links between them. `from sites import *` also imports
all of three.py.

    with Site("a") as a, Site("b", 3) as b:
        a.create("t", 2)
        link = b.link(a, "topics=t")
        link.wait_copied(a, "t")
"""
from three import *


class Site(Cluster):
    """A cluster of `cnt` brokers, or a standalone broker. Its files end with its name."""

    def __init__(self, name: str, cnt: int = 1, *options: str, gateways: bool = True) -> None:
        numbers = tuple(range(1, cnt + 1))
        super().__init__(*options, nodes=numbers, listed=numbers)
        self.name, self.has_gateways = name, gateways
        self.ports = dict(zip(numbers, free_ports(cnt)))
        for node in self:
            node.mnt, node.data, node.log = (p + name for p in (node.mnt, node.data, node.log))
            node.argv[2:6] = ["--mount", node.mnt, "--data", node.data]
            if cnt == 1:
                del node.argv[6:12]
            if gateways:
                node.argv += ["--kafka", f"127.0.0.1:{self.ports[node.number]}"]
        self.address = ",".join(f"127.0.0.1:{port}" for port in self.ports.values())

    def __enter__(self) -> "Site":
        super().__enter__()
        if self.has_gateways:
            self.wait_gateways()
        return self

    def running(self) -> list[Node]:
        return [node for node in self if node.process and node.process.poll() is None]

    @property
    def any(self) -> Node:
        return self.running()[0]

    def wait_gateways(self) -> None:
        wait_until(lambda: all(node.read("cluster/brokers").count(b" kafka=") >= len(self.running())
                               for node in self.running()), 30, "the gateways know each other")

    def converge(self, *topic_names: str) -> None:
        if len(self.nodes) > 1:
            super().converge(*topic_names)

    def controller(self) -> Node:
        def find() -> Node | None:
            number = int(re.match(rb"id=(\d+)", self.any.read("cluster/controller"))[1])
            return next((node for node in self.running() if node.number == number), None)
        return wait_until(find, 30, "there is a controller")

    def create(self, name: str, partitions: int = 1, *settings: str) -> None:
        line = " ".join(("create", name, f"num.partitions={partitions}", *settings))
        self.any.append("cluster/control", line.encode() + b"\n")

    def has(self, name: str) -> bool:
        return os.path.exists(self.any.path("topics/" + name))

    def ends(self, name: str) -> list[int]:
        return [int(part["end"]) for part in self.any.status(name)]

    def records(self, name: str, partition: int = 0) -> list[dict]:
        """The records that the partition has now, with offsets and timestamps."""
        lines = self.any.read(f"topics/{name}/{partition}@earliest..latest.json").splitlines()
        return [json.loads(line) for line in lines]

    def link(self, source, *settings: str, name: str = "l", starts: bool = True) -> "Link":
        """Creates a link to a Site or to an address, with short intervals."""
        link = Link(self, name)
        os.mkdir(link.path(""))
        link.configure(f"bootstrap.servers={getattr(source, 'address', source)}",
                       "sync.interval.ms=50", "promote.quiet.ms=20", *settings)
        if starts:
            link.do("start")
        return link


def fields_of(line: str) -> dict[str, str]:
    head, _, reason = line.partition(" reason=")
    return dict(word.split("=", 1) for word in head.split()) | {"reason": json.loads(reason)}


class Link:
    def __init__(self, site: Site, name: str) -> None:
        self.site, self.name = site, name

    def path(self, file: str) -> str:
        return self.site.any.path(f"links/{self.name}/{file}")

    def read(self, file: str) -> str:
        with open(self.path(file), encoding="utf-8") as f:
            return f.read()

    def configure(self, *settings: str) -> None:
        self.site.any.append(f"links/{self.name}/config", "\n".join((*settings, "")).encode())

    def do(self, command: str) -> None:
        self.site.any.append(f"links/{self.name}/control", command.encode() + b"\n")

    def verify(self, topics: str = "") -> str:
        """Waits for the result, and returns the report."""
        self.do(f"verify {topics}".strip())
        self.wait(lambda: not self.head()["command"], "verify has ended")
        return self.read("report")

    def fails(self, name: str, regex: str, command: str) -> None:
        """The command fails with this errno, and `errors` has a matching reason."""
        assert_errno(name, self.do, command)
        line = self.site.any.read("errors").decode().rsplit("/control: ", 1)[1].splitlines()[0]
        assert re.search(regex, line), line

    def head(self) -> dict[str, str]:
        return fields_of(self.read("status").split("\n", 1)[0])

    def rows(self, topic_name: str | None = None) -> list[dict[str, str]]:
        rows = map(fields_of, self.read("status").splitlines()[1:])
        return [row for row in rows if topic_name in (None, row["topic"])]

    def wait(self, condition, what: str, limit_s: int = 20):
        """Like wait_until(), but a failure shows the status."""
        try:
            return wait_until(condition, limit_s, what)
        except AssertionError as e:
            return fail(f"{e}\n{self.read('status')[:3000]}")

    def wait_state(self, topic_name: str, *states: str) -> list[dict[str, str]]:
        """Waits until the topic's partitions have these states, and returns their rows."""
        def find() -> list[dict[str, str]] | None:
            rows = self.rows(topic_name)
            return rows if [row["state"] for row in rows] == list(states) else None
        return self.wait(find, f"{topic_name} is {states}")

    def wait_ends(self, topic_name: str, ends: list[int], limit_s: int = 20) -> None:
        self.wait(lambda: [int(row["end"] or -1) for row in self.rows(topic_name)] == ends,
                  f"{topic_name} ends at {ends}", limit_s)
        self.site.converge(topic_name)

    def wait_copied(self, source: Site, *topic_names: str) -> None:
        """Waits until the mirrors have reached their sources, and compares the records."""
        source.converge(*topic_names)
        for name in topic_names:
            ends = source.ends(name)
            self.wait_ends(name, ends)
            for partition in range(len(ends)):
                assert_eq(source.records(name, partition), self.site.records(name, partition),
                          f"records of {name}-{partition}")

    def metric(self, name: str, labels: str = "") -> float:
        """The sum over the running brokers. `labels` follow that of the link."""
        regex = re.escape(f'\ntopicfs_{name}{{link="{self.name}"{labels}}} ') + r"(\S+)"
        return sum(float(value) for node in self.site.running()
                   for value in re.findall(regex, node.read("metrics").decode()))
