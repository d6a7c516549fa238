"""What the container cases share: podman for a case, and Kafka and HTTP clients."""
import os
import re
import urllib.error
import urllib.request

from containers import Podman, call
from t import CASE_DIR, TOPICFS, assert_eq, skip, wait_until

WAIT_S = 60


def case_podman():
    if os.geteuid():
        skip("only root can create the namespaces")
    return Podman(f"{CASE_DIR}/podman", os.path.dirname(TOPICFS))


def http(url, token=None, context=None, post=None):
    """Returns the status and the body of the response. The status is 0 if there is none."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                         urllib.request.HTTPSHandler(context=context))
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    request = urllib.request.Request(url, post, headers | {"Content-Type": "application/json"})
    try:
        with opener.open(request, timeout=10) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError as error:
        return 0, str(error)


def wait_for_200(url, **options):
    wait_until(lambda: http(url, **options)[0] == 200, WAIT_S, f"{url} returns 200")


def wait_for_gateways(podman, name, count=1):
    """Waits until both gateways have logged `ready` this many times."""
    wait_until(lambda: len(re.findall("(?:kafka|http): ready", podman.log(name))) >= 2 * count,
               WAIT_S, f"the gateways of {name} are ready")


def produce(bootstrap, topic, lines, *options):
    call("kcat", "-b", bootstrap, "-P", "-t", topic, "-X", "enable.idempotence=true", *options,
         stdin="".join(f"{line}\n" for line in lines).encode())


def assert_consumes(bootstrap, topic, lines, *options):
    got = call("kcat", "-b", bootstrap, "-C", "-t", topic, "-e", "-q", *options).stdout.decode()
    assert_eq(sorted(lines), sorted(got.splitlines()), f"records of {topic} from {bootstrap}")


def broker_file(podman, name, path):
    return podman("exec", name, "topicfs", "file", "/data", "cat", path)


def wait_for_replicas(podman, name, topic):
    """Waits until every partition of the topic has three in-sync replicas."""
    def is_in_sync():
        lines = broker_file(podman, name, f"topics/{topic}/status").splitlines()
        return lines and all(re.search(r" isr=\d,\d,\d ", line) for line in lines)
    wait_until(is_in_sync, WAIT_S, f"{topic} has three in-sync replicas")


def login(uid, token, protocol="SASL_PLAINTEXT"):
    """Returns the options with which kcat authenticates."""
    return ("-X", f"security.protocol={protocol}", "-X", "sasl.mechanism=PLAIN",
            "-X", f"sasl.username={uid}", "-X", f"sasl.password={token}")
