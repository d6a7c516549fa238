"""Object stores for mount cases: the real client, its contract, and real S3 servers.

Importing this module replaces every AWS_ variable, so that a case never uses this machine's
credentials or reaches a server that it has not started."""
import collections
import http.client

from s3_server import *
from three import *

for variable in [v for v in os.environ if v.startswith("AWS_")]:
    del os.environ[variable]
os.environ |= {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET, "no_proxy": "*",
               "AWS_SHARED_CREDENTIALS_FILE": f"{CASE_DIR}/credentials",
               "AWS_CONFIG_FILE": f"{CASE_DIR}/aws-config",
               "AWS_ENDPOINT_URL": f"http://127.0.0.1:{ports_in_a_row(1)}"}  # nothing listens
GET, PUT, DELETE, LIST = range(4)
Result = collections.namedtuple("Result", "err has_more object_len data why")


def s3_settings(endpoint, url=f"s3://{BUCKET}/prod"):
    return f"remote.storage.url={url}", f"remote.storage.endpoint={endpoint}"


def as_options(*settings):
    return [word for setting in settings for word in ("--set", setting)]


class Client:
    """Runs daemon/bucket with these broker settings; see tests/mount/bucket_tool.c."""

    def __init__(self, *settings, env=None, under=()):
        self.process = subprocess.Popen(
            [*under, f"{os.environ['BUILD']}/tests/mount/bucket_tool", *settings],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=os.environ | (env or {}))
        self.last, self.results = 0, {}

    def send(self, *fields):
        self.process.stdin.write(("\t".join(map(str, fields)) + "\n").encode())
        self.process.stdin.flush()

    def submit(self, op, key, pos=0, length=2**64 - 1, data=b"", after="", flags="", waits=False):
        self.last += 1
        if op == PUT:
            after = f"{CASE_DIR}/body.{self.last}"
            with open(after, "wb") as f:
                f.write(data)
        self.send(0 if waits else self.last, op, flags, key, pos, length, after)
        return 0 if waits else self.last

    def result(self, number):
        while number not in self.results:
            *numbers, why = self.process.stdout.readline().decode().rstrip("\n").split("\t")
            done, err, has_more, object_len, length = map(int, numbers)
            self.results[done] = Result(errno.errorcode.get(err), has_more, object_len,
                                        self.process.stdout.read(length), why)
        assert SECRET not in self.results[number].why
        return self.results.pop(number)

    def call(self, op, key, **how):
        result = self.result(self.submit(op, key, waits=True, **how))
        assert not result.err, (op, key, result)
        return result

    def fails(self, name, regex, op=LIST, key="", **how):
        result = self.result(self.submit(op, key, **how))
        assert result.err == name and re.search(regex, result.why), (name, regex, result)
        return result.why

    def keys(self, prefix="", after=""):
        keys = []
        while True:
            page = self.call(LIST, prefix, after=keys[-1] if keys else after)
            keys += page.data.decode().split("\0")[:-1]
            if not page.has_more:
                return keys

    def counts(self, op):
        """Returns the attempts, the failed ones and the bytes."""
        self.send(0, "counts")
        return tuple(map(int, self.result(0).why.split()[3 * op:3 * op + 3]))

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        if kind:
            self.process.kill()
        self.process.stdin.close()
        assert not self.process.wait(STOP_S) or kind


def helpers(pid):
    """The children of any thread of the process."""
    return [int(child) for child in run("sh", "-c", f"cat /proc/{pid}/task/*/children; :",
                                        cwd="/").split()]


def check_contract(client, many=0):
    """What store/tier/bucket.h promises, on an empty store."""
    data = os.urandom(3 << 20)
    odd = ["t/a b+c&d<e>%41=\"'?#é~", "t/empty", "t/x/y/z"]
    assert_eq([], client.keys())
    client.fails("ENOENT", "does not exist", GET, "t/big")
    client.call(DELETE, "t/big")
    for _ in range(2):
        client.call(PUT, "t/big", data=data)
    end = len(data)
    for pos, length in ((0, 2**64 - 1), (5, 10), (end - 1, 9), (end, 1), (end + 7, 1), (3, 0),
                        (2**64 - 1, 2)):
        got = client.call(GET, "t/big", pos=pos, length=length)
        assert_eq((end, data[pos:pos + length]), (got.object_len, got.data), f"{length} at {pos}")
    for key in odd:
        body = b"" if "empty" in key else key.encode()
        client.call(PUT, key, data=body)
        assert_eq((len(body), body), client.call(GET, key)[2:4])
    assert_eq(sorted([*odd, "t/big"]), client.keys("t/"))
    assert_eq(["t/big"], client.keys("t/b"))
    assert_eq(["t/big", *odd[1:]], client.keys("t", after=odd[0]))
    assert_eq([], client.keys("u/"))
    for key in "", "../x", "/x", "a//b", "a/./b", "a/", ".tmp/x", "n" * 256:
        client.fails("EIO", "invalid object key", PUT, key)
    keys = [f"{name}/{i:04}" for i in range(many // 2 + 1) for name in ("m", "m-n")]
    for op in PUT, DELETE:
        for start in range(0, len(keys), 100):
            for number in [client.submit(op, key, data=b"1") for key in keys[start:start + 100]]:
                assert_eq(None, client.result(number).err)
        # SeaweedFS sorts each directory by itself, so it lists m/ before m-n/.
        assert_eq(sorted(keys) if op == PUT else [], sorted(client.keys("m")))
    for key in (*odd, "t/big"):
        client.call(DELETE, key)
    assert_eq([], client.keys())


def s3_request(port, method, target, body=b"", headers=None):
    """Sends a signed request to a server on loopback. Returns its status, headers and body."""
    headers = {"host": f"127.0.0.1:{port}",
               "x-amz-content-sha256": hashlib.sha256(body).hexdigest(),
               "x-amz-date": time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())} | (headers or {})
    if body:
        headers["content-md5"] = base64.b64encode(hashlib.md5(body).digest()).decode()
    headers["Authorization"] = (
        f"AWS4-HMAC-SHA256 Credential={KEY}/{headers['x-amz-date'][:8]}/us-east-1/s3/aws4_request, "
        f"SignedHeaders={';'.join(sorted(headers))}, "
        f"Signature={signature(SECRET, method, target, headers, 'us-east-1')}")
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=10)) as server:
        server.request(method, target, body, headers)
        response = server.getresponse()
        return response.status, response.headers, response.read()


def create_bucket(port):
    with contextlib.suppress(OSError):
        return s3_request(port, "PUT", f"/{BUCKET}")[0] in (200, 409)
    return False


def seaweedfs_command(directory, port):
    with open(f"{directory}/s3.json", "w", encoding="utf-8") as f:
        json.dump({"identities": [{"name": "test", "actions": ["Admin", "Read", "Write", "List"],
                                   "credentials": [{"accessKey": KEY, "secretKey": SECRET}]}]}, f)
    others = [f"-{name}.port{kind}={ports_in_a_row(1)}" for name in ("master", "volume", "filer")
              for kind in ("", ".grpc")]
    return ["weed", "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
            "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=64",
            "-volume.max=32", "-volume.preStopSeconds=0", "-s3", f"-s3.port={port}",
            f"-s3.port.grpc={ports_in_a_row(1)}", "-s3.port.iceberg=0", "-s3.config=s3.json",
            "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock",
            *others]


@contextlib.contextmanager
def real_server(name, **variables):
    """Runs "minio" or "seaweedfs" with an empty bucket, and yields its port."""
    directory, port = f"{CASE_DIR}/{name}", ports_in_a_row(1)
    os.mkdir(directory)
    program, *arguments = seaweedfs_command(directory, port) if name == "seaweedfs" else [
        "minio", "server", "--quiet", "--address", f"127.0.0.1:{port}", "--certs-dir", "certs",
        "data"]
    program = f"{os.environ['SOURCE']}/build/s3-servers/bin/{program}"
    if not os.path.exists(program):
        skip("make build/s3-servers/installed installs the S3 servers")
    env = {k: v for k, v in os.environ.items() if not k.startswith("AWS_")} | {
        "HOME": directory, "MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET,
        "MINIO_UPDATE": "off", "MINIO_CALLHOME_ENABLE": "off", "MINIO_BROWSER": "off"} | variables
    with open(f"{directory}.out", "wb") as out, subprocess.Popen(
            [program, *arguments], cwd=directory, env=env, stdout=out, stderr=out) as server:
        try:
            wait_until(lambda: create_bucket(port), 60, f"{name} is ready")
            yield port
        finally:
            server.kill()
            # SeaweedFS leaves a socket in /tmp for each of its gRPC ports.
            for service, number in re.findall(r"-(\w+)\.port\.grpc=(\d+)", " ".join(arguments)):
                with contextlib.suppress(FileNotFoundError):
                    os.unlink(f"/tmp/seaweedfs-{service}-grpc-{number}.sock")
