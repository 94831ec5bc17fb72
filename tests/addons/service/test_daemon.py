"""The errors that the cluster daemon reports."""

from pathlib import Path

from replication.addons.service.daemon import quote_logs


def test_an_error_quotes_a_log_that_will_be_deleted_instead_of_naming_it(tmp_path: Path) -> None:
    log = tmp_path / "node.log"
    log.write_text("starting\nno space left\n")
    for message, expected in (
        (f"n1 exited; see {log}", "n1 exited; its log ends with:\n    starting\n    no space left"),
        (f"n1 exited; see {log}\n    bye\nn2", "n1 exited; its log ends with:\n    bye\nn2"),
        (f"n1 exited; see {tmp_path}/missing.log", "n1 exited"),
        ("n1 exited; see /var/log/n1", "n1 exited; see /var/log/n1"),
    ):
        assert quote_logs(message, str(tmp_path)) == expected
