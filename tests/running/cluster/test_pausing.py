"""A pause stops every thread, also while the main one is blocked in I/O."""

import asyncio
import os
import signal
import subprocess
import sys
import time

import pytest

from replication.running.cluster.pausing import is_stopped, pause_or_resume_processes
from replication.running.host.procfs import process_state

# posix_spawn waits uninterruptibly for its child, which is blocked in opening the FIFO.
BLOCKED = """
import os, sys, threading, time
for _ in range(int(sys.argv[2])):
    threading.Thread(target=time.sleep, args=[60], daemon=True).start()
actions = [(os.POSIX_SPAWN_OPEN, 0, sys.argv[1], os.O_RDONLY, 0)]
print(flush=True)
os.posix_spawn("/bin/true", ["true"], {}, file_actions=actions)
"""


def send_and_confirm(pid, number):
    change = pause_or_resume_processes(
        "n1", number, lambda: [pid], lambda _: os.kill(pid, number), 5
    )
    return asyncio.run(change)


@pytest.mark.processes
@pytest.mark.parametrize("other_threads", [0, 2])
def test_a_process_that_waits_for_io_is_paused_and_resumed(other_threads, tmp_path):
    os.mkfifo(fifo := tmp_path / "fifo")
    command = [sys.executable, "-c", BLOCKED, fifo, str(other_threads)]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        pid = process.pid
        process.stdout.readline()
        try:
            while process_state(pid) != "D":
                assert process.poll() is None
                time.sleep(0.005)
            assert not is_stopped(pid)
            assert send_and_confirm(pid, signal.SIGSTOP).confirmed
            threads = map(int, os.listdir(f"/proc/{pid}/task"))
            assert [process_state(each) for each in threads if each != pid] == ["T"] * other_threads
            assert send_and_confirm(pid, signal.SIGCONT).confirmed
            assert not is_stopped(pid)
        finally:
            process.send_signal(signal.SIGCONT)
            fifo.write_text("")
    assert process.returncode == 0
