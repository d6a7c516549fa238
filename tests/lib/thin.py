"""Gateways and logins for thin clients. `from thin import *` also imports three.py and t.py.

    with Broker(), Gateway() as gateway, ThinMount("m", gateway.url) as mount:
        mount.append("topics/t/0", b"one\\n")
        run(TOPICFS, "file", *client_options(gateway.url, 1001), "cat", "topics/t/0")
"""
from beside import Beside
from three import *

CA_FILE = CASE_DIR + "/thin/ca.pem"
TOKENS = CASE_DIR + "/thin/tokens"
UIDS = (os.getuid(), 1001, 1002)  # the users who have a token

# A case uses only the proxies that it starts.
for variable in [name for name in os.environ if name.lower().endswith("_proxy")]:
    del os.environ[variable]


def token_file(uid: int = UIDS[0]) -> str:
    return f"{CASE_DIR}/thin/token.{uid}"


def gateway_options(hosts: str = "127.0.0.1,localhost") -> tuple[str, ...]:
    """Returns the options for TLS and tokens. The first call creates their files."""
    directory = os.path.dirname(TOKENS)
    if not os.path.exists(TOKENS):
        run(TOPICFS, "cert", directory, "gateway@" + hosts, cwd=CASE_DIR)
        os.chmod(directory, 0o755)
        with open(os.open(TOKENS, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as f:
            for uid in set(UIDS):
                token = os.urandom(16).hex()
                print(token, f"{uid}:{os.getgid() if uid == os.getuid() else uid}", file=f)
                with open(token_file(uid), "w", encoding="utf-8") as own:
                    print(token, file=own)
    return ("--tokens", TOKENS, "--tls-cert", directory + "/gateway.pem",
            "--tls-key", directory + "/gateway.key")


def client_options(urls: str, uid: int = UIDS[0]) -> tuple[str, ...]:
    return "--url", urls, "--ca-file", CA_FILE, "--token-file", token_file(uid)


class Gateway(Beside):
    """An HTTP gateway with TLS and tokens, on the socket in a broker's data directory."""

    def __init__(self, *options: str, data: str = DATA, listen: str = "") -> None:
        self.address = listen or reserved_address()
        self.url = "https://" + self.address
        self.options = ("--data", data, *gateway_options(), *options)
        self.start()

    def start(self) -> None:
        """After stop() or kill(), the gateway starts again at the same address."""
        super().__init__("http", *self.options, listen=self.address, mount=None)


class ThinMount(Mount):
    """A thin mount that logs in as `uid`. Commas separate several URLs."""

    def __init__(self, name: str, urls: str, *options: str, uid: int = UIDS[0]) -> None:
        super().__init__(name, [])
        self.argv = [TOPICFS, "mount", "--mount", self.mnt, *client_options(urls, uid), *options]
