"""Stand-ins for docker, kubectl, systemctl and nft, which tests put on the PATH.

Each is this file under another name. It knows the arguments that the documentation of that program
has for what we ask of it, refuses all others, and writes a line for what it would do into the file
that STRANGERS names.

https://docs.docker.com/reference/cli/docker/compose/
https://docs.docker.com/reference/cli/docker/network/connect/
https://kubernetes.io/docs/reference/kubectl/generated/
https://www.freedesktop.org/software/systemd/man/latest/systemctl.html
https://wiki.nftables.org/wiki-nftables/index.php/Main_Page
"""

import argparse
import os
import re
import sys
from pathlib import Path

PROGRAMS = ("docker", "kubectl", "ssh", "sudo", "systemctl", "nft")
RULE = re.compile(
    r"chain (\w+) { type filter hook (?:input|output) priority 0; "
    r"ip (?:saddr|daddr) { ([\d.,]+) } drop; };"
)


def note(*words: object) -> None:
    with Path(os.environ["STRANGERS"]).open("a") as file:
        print(*words, file=file)


def install(folder: Path) -> None:
    """Put all of them into a folder."""
    for name in PROGRAMS:
        program = folder / name
        program.write_text(f"#!{sys.executable}\n{Path(__file__).read_text()}")
        program.chmod(0o755)


def docker(arguments: list[str]) -> None:
    parser = argparse.ArgumentParser("docker", allow_abbrev=False)
    kinds = parser.add_subparsers(dest="kind", required=True)
    compose = kinds.add_parser("compose", allow_abbrev=False)
    compose.add_argument("-f", "--file", type=Path)
    compose.add_argument("-p", "--project-name")
    verbs = compose.add_subparsers(dest="verb", required=True)
    for verb in ("kill", "start", "stop", "pause", "unpause", "ps"):
        verbs.add_parser(verb, allow_abbrev=False).add_argument("service")
    verbs.choices["ps"].add_argument("-a", "--all", action="store_true")
    verbs.choices["ps"].add_argument("-q", "--quiet", action="store_true")
    network = kinds.add_parser("network", allow_abbrev=False).add_subparsers(
        dest="verb", required=True
    )
    for verb in ("connect", "disconnect"):
        each = network.add_parser(verb, allow_abbrev=False)
        if verb == "connect":
            each.add_argument("--alias", action="append", default=[])
            each.add_argument("--ip", default="")
        each.add_argument("network")
        each.add_argument("container")
    found = parser.parse_args(arguments)
    if found.kind == "network":
        more = [*found.alias, found.ip] if found.verb == "connect" else []
        note(found.verb, found.network, found.container, *filter(None, more))
    elif found.verb == "ps":
        assert found.quiet, "else there is a table"
        print(f"id-of-{found.service}")
    else:
        assert found.file is None or found.file.is_file()
        note(found.verb, found.service)


def kubectl(arguments: list[str]) -> None:
    parser = argparse.ArgumentParser("kubectl", allow_abbrev=False)
    parser.add_argument("-n", "--namespace")
    verbs = parser.add_subparsers(dest="verb", required=True)
    delete = verbs.add_parser("delete", allow_abbrev=False)
    delete.add_argument("kind", choices=["pod"])
    delete.add_argument("name")
    delete.add_argument("--now", action="store_true")
    wait = verbs.add_parser("wait", allow_abbrev=False)
    wait.add_argument("name")
    wait.add_argument("--for", dest="condition", choices=["condition=Ready"])
    wait.add_argument("--timeout")
    found = parser.parse_args(arguments)
    now = ["now"] if found.verb == "delete" and found.now else []
    note(found.verb, found.namespace, found.name, *now)


def ssh(arguments: list[str]) -> None:
    """Give all arguments to the shell of that host, with blanks between them."""
    host, *command = arguments
    note("on", host)
    os.execlp("sh", "sh", "-c", " ".join(command))


def sudo(arguments: list[str]) -> None:
    os.execvp(arguments[0], arguments)


def systemctl(arguments: list[str]) -> None:
    parser = argparse.ArgumentParser("systemctl", allow_abbrev=False)
    verbs = parser.add_subparsers(dest="verb", required=True)
    for verb in ("kill", "start", "stop"):
        verbs.add_parser(verb, allow_abbrev=False).add_argument("units", nargs="+")
    verbs.choices["kill"].add_argument("-s", "--signal")
    found = parser.parse_args(arguments)
    note(found.verb, *([found.signal] if found.verb == "kill" else []), *found.units)


def nft(arguments: list[str]) -> None:
    command = " ".join(arguments)
    if command == "delete table inet replication":
        note("let all pass")
        return
    rules = RULE.findall(command)
    chains = " ".join(match[0] for match in RULE.finditer(command))
    assert command == f"table inet replication {{ {chains} }}", command
    assert [hook for hook, _ in rules] == ["input", "output"]
    note("drop", *(addresses for _, addresses in rules))


if __name__ == "__main__":
    globals()[Path(sys.argv[0]).name](sys.argv[1:])
