#!/usr/bin/env python3
# `topicfs init` rejects mistakes with their cause, never overwrites a file, and leaves nothing
# behind after a failure. It accepts host names and IPv6 addresses.
import resource
import shutil
import ssl
from pathlib import Path

from links import enter_network
from t import *

HOME = Path(CASE_DIR, "home")


def files() -> dict[Path, bytes | None]:
    return {path: path.read_bytes() if path.is_file() else None for path in HOME.rglob("*")}


def init(*words: str, **how) -> subprocess.CompletedProcess:
    return subprocess.run([TOPICFS, "init", *words], cwd=HOME, capture_output=True, text=True,
                          timeout=30, check=False, **how)


def fails(cause: str, *words: str, status: int = 1, **how) -> None:
    before = files()
    done = init(*words, **how)
    assert done.returncode == status and cause in done.stderr and not done.stdout, done
    assert_eq(before, files())


def limit_file_size() -> None:
    """Writing fails after the directories and the first keys exist."""
    signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
    resource.setrlimit(resource.RLIMIT_FSIZE, (600, 600))


def options(node: int) -> list[str]:
    return (HOME / f"{node}/options").read_text().splitlines()


def names_in(path: str) -> str:
    return run("openssl", "x509", "-noout", "-ext", "subjectAltName", "-in", path,
               cwd=HOME).decode().splitlines()[1].strip()


# No name server is reachable there.
enter_network()
HOME.mkdir()
for usage in (), ("--add",), ("--force", "a"), ("--replace",), ("--add", "--renew", "1"):
    fails("Usage: topicfs init", *usage, status=2)
for host in ("", "10.0.0.256", "10.0.0", "a:9311", "a,b", "1@a", "https://a", "0.0.0.0", "::",
             "a b", "a\n--anonymous", "$(id)", "a." * 200 + "a"):
    fails("invalid host", "10.0.0.1", host)
fails("loopback", "localhost", "10.0.0.2")
fails("at most 256 brokers", *(f"h{i}" for i in range(257)))
fails("no port", *["a"] * 220)
fails("admin/brokers", "--add", "a")
fails("File too large", "a", "b", preexec_fn=limit_file_size)
(HOME / "2").symlink_to("elsewhere")
fails("./2 exists", "a", "b")
(HOME / "2").unlink()

assert_eq(0, init("db1.example.org.", "fd00:0::2", "DB1.example.org", umask=0).returncode)
for name in "1", "admin", "1/tokens", "1/gateway.key", "admin/password":
    assert_eq(0, (HOME / name).stat().st_mode & 0o077, name)
assert {"--kafka [::]:9092", "--advertise db1.example.org:9092"} <= set(options(1))
assert {"--listen [fd00::2]:9311", "--http [fd00::2]:8443"} <= set(options(2))
assert {"--listen DB1.example.org:9312", "--http [::]:8444"} <= set(options(3))
assert_eq("DNS:db1.example.org", names_in("1/gateway.pem"))
assert_eq("IP Address:FD00:0:0:0:0:0:0:2", names_in("2/certs/2.pem"))
described = run("openssl x509 -in 1/gateway.pem -noout -dates -text", cwd=HOME).decode()
begin, end = map(ssl.cert_time_to_seconds, re.findall("not[BA].*=(.*)", described))
assert end - begin + 1 == 825 * 86400 and "TLS Web Server Authentication" in described, described
assert b"Authority Key" not in run("openssl x509 -in admin/ca.pem -noout -text", cwd=HOME)

fails("./3 exists", "--replace", "3")
for node in "4", "0", "db1.example.org":
    fails("has no broker", "--replace", node)
lost = options(3)
shutil.rmtree(HOME / "3")
old = files()
assert "surviving broker" in init("--replace", "3").stdout
assert_eq(lost, options(3))
assert_eq(0, init("--renew", "2").returncode)
assert all(files()[path] == text for path, text in old.items())
assert_eq({"2/gateway.pem", "2/gateway.key", "2/certs/2.pem", "2/certs/2.key"},
          {str(path.relative_to(HOME / "renewed")) for path in HOME.glob("renewed/**/*.*")})
fails("./renewed exists", "--renew")

# An authority as 0.5.0 wrote it.
os.mkdir(HOME / "ca")
run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ca/ca.key -out "
    "ca/ca.pem -subj /CN=topicfs -addext authorityKeyIdentifier=DER:3000", cwd=HOME)
run(TOPICFS, "cert", "ca", "1@a", cwd=HOME)
run(TOPICFS, "cert", "--reissue", "ca", cwd=HOME)
assert b"Authority Key" not in run("openssl x509 -in ca/ca.pem -noout -text", cwd=HOME)
run("openssl verify -check_ss_sig -CAfile ca/ca.pem ca/1.pem", cwd=HOME)
run(TOPICFS, "cert", "--reissue", "1/certs", cwd=HOME, status=1)

# No broker has survived, so there is no broker.conf to take.
for node in "123":
    shutil.rmtree(HOME / node)
said = init("--replace", "1", "2", "3").stdout
assert "remote.storage.url" in said and "surviving" not in said, said

fails("./admin exists", "a")
fails("File too large", "--add", "a", preexec_fn=limit_file_size)
(HOME / "4").mkdir()
fails("./4 exists", "--add", "a")
(HOME / "4").rmdir()
password = (HOME / "admin/password").read_text()
for text in "", "\ufeff\r\n", "two words\n", "two\nlines\n":
    (HOME / "admin/password").write_text(text)
    fails("admin/password", "--add", "a")
(HOME / "admin/password").write_text(password)

# An editor has saved the list, without broker 1.
listed = HOME / "admin/brokers"
listed.write_text("3@db1:9311\nnonsense\n")
fails("nonsense", "--add", "a")
listed.write_bytes(b"\xef\xbb\xbf2@[fd00::2]:9311\r\n\r\n3@DB1.example.org:9312")
old = files()
assert_eq(0, init("--add", "[fd00::2]").returncode)
assert_eq(0, init("e", "--add").returncode)
assert "--cluster 2@[fd00::2]:9311,3@DB1.example.org:9312,4@[fd00::2]:9312,5@e:9311" in options(5)
assert_eq({listed, HOME / "admin/env"}, {path for path in old if files()[path] != old[path]})
assert all(files()[path].startswith(text) for path, text in old.items() if text)
urls = run(". admin/env; echo $TOPICFS_URL", cwd=HOME).decode().strip().split(",")
assert_eq(["https://DB1.example.org:8444", "https://[fd00::2]:8444", "https://e:8443"], urls[2:])
# A broker that lists another new one would admit it before the administrator does.
assert_eq(0, init("--add", "f", "g").returncode)
for node, last in (6, "6@f:9311"), (7, "7@g:9311"):
    assert any(line.endswith(",5@e:9311," + last) for line in options(node)), options(node)
assert_eq((HOME / "1/tokens").read_text(), (HOME / "5/tokens").read_text())
run("openssl", "verify", "-CAfile", "1/certs/ca.pem", "5/certs/5.pem", cwd=HOME)
run("openssl", "verify", "-CAfile", "admin/ca.pem", "5/gateway.pem", cwd=HOME)
(HOME / "admin/gateway-certs/ca.key").unlink()
fails("ca.key", "--add", "h")
