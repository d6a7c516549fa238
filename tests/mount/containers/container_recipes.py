#!/usr/bin/env python3
# flags: alone timeout=300 long=containers
# The Testcontainers recipes of the manual start a broker that Kafka clients can use.
import glob
import os
import pathlib
import re
import subprocess
import sys

from container_checks import case_podman
from containers import SOURCE, call
from t import assert_eq, wait_until

SOCKET = "/run/podman.sock"
GUIDE = pathlib.Path(SOURCE, "docs/guides/testing.md").read_text()
PYTHON_TEST = """
from kafka import KafkaConsumer, KafkaProducer

with topicfs() as servers:
    KafkaProducer(bootstrap_servers=servers).send("t", b"python").get(30)
    print(next(KafkaConsumer("t", bootstrap_servers=servers, auto_offset_reset="earliest")).value)
"""
JAVA_TEST = """
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

class RecipeTest {
    public static void main(String[] arguments) throws Exception {
        try (var broker = new TopicfsContainer()) {
            broker.start();
            Map<String, Object> settings = Map.of("bootstrap.servers", broker.bootstrapServers,
                                                  "group.id", "g", "auto.offset.reset", "earliest");
            try (var out = new KafkaProducer<>(settings, new StringSerializer(),
                                               new StringSerializer());
                 var in = new KafkaConsumer<>(settings, new StringDeserializer(),
                                              new StringDeserializer())) {
                out.send(new ProducerRecord<>("t", "java")).get();
                in.subscribe(List.of("t"));
                System.out.println(in.poll(Duration.ofSeconds(60)).iterator().next().value());
            }
        }
    }
}
"""


def recipe(language: str) -> str:
    (code,) = re.findall(rf"```{language}\n(.*?)```", GUIDE, re.S)
    return code


# The API puts containers below this cgroup.
CGROUPS = ("/sys/fs/cgroup/libpod_parent", "/sys/fs/cgroup/*/libpod_parent")
with case_podman() as podman:
    known = [path for pattern in CGROUPS for path in glob.glob(pattern)]
    # Ryuk, which removes forgotten containers, would have to be pulled.
    env = os.environ | {"DOCKER_HOST": "unix://" + SOCKET, "TESTCONTAINERS_RYUK_DISABLED": "true",
                        "TESTCONTAINERS_CHECKS_DISABLE": "true",
                        "TESTCONTAINERS_HOST_OVERRIDE": "127.0.0.1",
                        "PYTHONPATH": f"{SOURCE}/build/testcontainers:{SOURCE}/build/kafka-clients"}
    service = subprocess.Popen(["podman", "system", "service", "--time=0", env["DOCKER_HOST"]])
    try:
        wait_until(lambda: os.path.exists(SOCKET), 30, "podman listens")
        script = podman.write("recipe.py", recipe("python") + PYTHON_TEST)
        assert_eq(b"b'python'\n", call(sys.executable, script, env=env).stdout)
        path = f"{SOURCE}/build/kafka-testcontainers/*:{podman.directory}"
        call("javac", "-cp", path, podman.write("TopicfsContainer.java", recipe("java")),
             podman.write("RecipeTest.java", JAVA_TEST))
        assert_eq(b"java\n", call("java", "-cp", path, "RecipeTest", env=env, limit_s=120).stdout)
    finally:
        service.terminate()
        service.wait()
        created = [path for pattern in CGROUPS for path in glob.glob(pattern) if path not in known]
        if created:
            call("find", *created, "-depth", "-type", "d", "-delete", check=False)
