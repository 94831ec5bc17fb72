"""Recognizes fault commands that did something other than the fault that the scenario asks for."""

import re

from replication.addons.engines.attach.site import Command

MARKER = "instead:"  # begins a line of a command's output that says what the command did instead
POD_DELETION = (
    "the pod was deleted, so the server got SIGTERM first and could hand over; "
    "a crash may cause a longer outage"
)
NETWORK_DISCONNECTION = (
    "the container was disconnected from its networks, and so from all nodes and from the clients; "
    "a split brain cannot be observed"
)
# Commands that are known substitutes although they print no marker.
KNOWN_SUBSTITUTES: dict[Command, tuple[re.Pattern[str], str]] = {
    "kill": (re.compile(r"\bkubectl\b.* delete pods?\b"), POD_DELETION),
    "cut": (re.compile(r"\bdocker network disconnect\b"), NETWORK_DISCONNECTION),
}


def substitute_of(command: Command, line: str, output: str) -> str:
    """Return what the shell command ``line`` did in place of the fault; "" if it injected it."""
    for printed in output.splitlines():
        if printed.startswith(MARKER):
            return printed.removeprefix(MARKER).strip()
    if MARKER not in line and command in KNOWN_SUBSTITUTES:
        pattern, description = KNOWN_SUBSTITUTES[command]
        return description if pattern.search(line) else ""
    return ""


def with_fallback(line: str, fallback: str, description: str) -> str:
    """Return a shell command that runs ``fallback`` if ``line`` fails, and then reports it."""
    return f"{line} || {{ {fallback} && echo '{MARKER} {description}'; }}"
