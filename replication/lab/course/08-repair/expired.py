"""Tests the extra requirement that hints for hinted handoff expire after ten seconds."""

from replication.replica import Value

START_NS = 1_000_000_000  # the time at which a script's clock starts


def _hands_off_to_n3(sent):
    return any(to == "n3" and hasattr(message, "value") for to, message in sent)


def hint_expires_after_ten_seconds(node, lab):
    node.deliver("n2", lab.Store(1, "k", Value(b"v", "c1", 1, START_NS), "n3"))
    node.advance_time(9000)
    assert _hands_off_to_n3(node.advance_time(500)), (
        "n3 has been down for 9 seconds, and n1 has already dropped its hint"
    )
    node.advance_time(1000)
    assert not _hands_off_to_n3(node.advance_time(500)), (
        "n3 has been down for 11 seconds, and n1 still keeps its hint"
    )
    node.restart()
    assert not _hands_off_to_n3(node.advance_time(500)), (
        "n1 dropped an expired hint, restarted, and has it again"
    )
