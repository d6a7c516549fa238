#!/usr/bin/env python3
# flags: alone timeout=900 long=java-apps
# Like kafka_rolling, with spread coordinators, and also with Java consumers, Kafka Streams with
# exactly_once_v2 and Quix Streams. Both applications copy each record once, and count in a store.
import json

from t import *
from java_apps import SOURCE, Program, compile_program
from rolling import KINDS, Group, rolling_cluster


class Printed(Group):
    """A group whose program prints its report, with the group's name at the start of each line."""

    def __init__(self, name, program, **more):
        super().__init__(name, **more)
        self.program = program

    def report(self):
        output = self.program.output()
        assert self.program.process.poll() is None, output[-3000:]
        return re.findall(f"\n{self.name}: (.*)(?=\n)", "\n" + output)


class Application(Printed):
    """It writes each value and its stored count to the topic that has the group's name."""

    def values(self):
        lines = rolling.running().read(f"topics/{self.name}/all").decode().splitlines()
        assert_eq([], [line for line in lines if line.split()[1] != line.split()[2]][:5], self.name)
        return [line.rsplit(" ", 1)[0] for line in lines]


class Quix(Program):
    def command(self, jars):
        return ["env", f"PYTHONPATH={SOURCE}/build/{jars}", sys.executable, "-u"]


compile_program("kafka_rolling_apps", "kafka-apps")
with rolling_cluster(is_spread=True) as rolling:
    names = ["java-" + kind for kind in KINDS]
    rolling.create("streams")
    rolling.create("quix")
    with (Program("java", "kafka-apps", "RollingApps", rolling.servers, *names) as java,
          Quix("quix", "quix", SOURCE + "/tests/lib/clients/rolling_quix.py",
               json.dumps(rolling.config("root"))) as quix):
        rolling.groups += [Printed(name, java) for name in names]
        rolling.groups += [Application("streams", java, member_cnt=1),
                           Application("quix", quix, member_cnt=1)]
        rolling.roll()

        # Kafka's own decoder reads the commits of all these clients.
        printed = run(
            "java", "-cp", SOURCE + "/build/kafka-java/*",
            "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server",
            rolling.servers, "--command-config", "root.properties", "--topic", "__consumer_offsets",
            "--from-beginning", "--timeout-ms", "10000", "--max-messages", "1000", "--formatter",
            "org.apache.kafka.tools.consumer.OffsetsMessageFormatter", cwd=CASE_DIR, limit_s=120)
        commits = re.findall(rb'"group":"([\w-]+)","topic":"in".{,60}"offset":(\d+)', printed)
        assert len(commits) > 900, printed[-1000:]
        assert {name.decode() for name, _ in commits} <= {g.name for g in rolling.groups}
        assert max(int(offset) for _, offset in commits) <= rolling.sent_cnt
