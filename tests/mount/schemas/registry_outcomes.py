#!/usr/bin/env python3
# A registry request that fails after one of its steps took effect never reports "not done".
import os

from logins import set_logins
from t import CASE_DIR, MNT, Broker, assert_eq, skip
from web import Answer, Client, Web

STRING, NOBODY = {"schema": '"string"'}, 65534


def outcome(answer: Answer) -> tuple[int, int, str]:
    return answer.status, answer.json["error_code"] // 100, answer.json["outcome"]


def versions(subject: str) -> list[str]:
    return [name for name in os.listdir(f"{MNT}/schemas/{subject}") if name.isdigit()]


def new_version_is_unreadable(user: Client) -> None:
    os.mkdir(MNT + "/schemas/blind")
    os.chown(MNT + "/schemas/blind", NOBODY, NOBODY)
    os.chmod(MNT + "/schemas/blind", 0o300)
    assert_eq((504, 504, "done"), outcome(user.post("/subjects/blind/versions", STRING)))
    assert_eq(["1"], versions("blind"))


def purge_is_denied(root: Client, user: Client) -> None:
    """The soft-deleted version is root's, and the live one is the user's."""
    assert_eq(200, root.post("/subjects/s/versions", STRING).status)
    assert_eq(200, root.ask("DELETE", "/subjects/s").status)
    for path in ("/subjects/s/versions/1?permanent=true", "/subjects/s?permanent=true"):
        assert_eq((403, 403, "not_done"), outcome(user.ask("DELETE", path)))
    assert_eq(200, user.post("/subjects/s/versions", STRING).status)
    assert_eq(["2"], versions("s"), "the API does not reuse the number")
    assert_eq(200, user.ask("DELETE", "/subjects/s/versions/2?permanent=true").status)
    with open(MNT + "/schemas/s/1", "w", encoding="utf-8") as f:
        f.write(STRING["schema"])
    assert_eq(
        (403, 403, "partial"), outcome(user.ask("DELETE", "/subjects/s/versions/1?permanent=true"))
    )
    assert_eq([], versions("s"))
    assert_eq(200, user.post("/subjects/s/versions", STRING).status)
    assert_eq((403, 403, "partial"), outcome(user.ask("DELETE", "/subjects/s?permanent=true")))
    assert not os.path.exists(MNT + "/schemas/s")


def new_subject_is_removed(user: Client) -> None:
    answer = user.post("/subjects/bad/versions", {"schema": "{"})
    assert_eq((422, 422, "not_done"), outcome(answer))
    answer = user.ask("PUT", "/config/bad", {"compatibility": "SIDEWAYS"})
    assert_eq((422, 422, "not_done"), outcome(answer))
    assert not os.path.exists(MNT + "/schemas/bad")


if os.geteuid():
    skip("needs root")
os.umask(0o022)
os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as tokens:
    tokens.write("first root\nsecond nobody\n")
with Broker(), Web("--tokens", "tokens", token="first") as web:
    set_logins("open")
    second = web.another("second")
    new_version_is_unreadable(second)
    purge_is_denied(web, second)
    new_subject_is_removed(second)
