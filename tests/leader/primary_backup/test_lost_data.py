"""The primary tells a standby that lost records from responses that arrive out of order."""

from leader.primary_backup.progress import Standby
from leader.primary_backup.settings import PrimaryBackupSettings
from leader.v1.primary_backup_pb2 import Replicated


def standby_with_five_records():
    """Return a standby whose acknowledgement of a message from time 10 arrived at time 20."""
    standby = Standby("n2", 1, now_ns=0, settings=PrimaryBackupSettings())
    standby.record_sent(10, 5, 5, size=1)
    standby.on_response(20, Replicated(sent_ns=10, success=True, match_index=5), 0)
    return standby


def test_a_rejection_that_the_acknowledgement_overtook_is_no_loss():
    standby = standby_with_five_records()
    standby.on_response(21, Replicated(sent_ns=11, prev_index=5), hint=0)
    assert (standby.match_index, standby.next_index) == (5, 6)


def test_lost_records_do_not_count_even_if_their_acknowledgement_is_duplicated():
    standby = standby_with_five_records()
    standby.on_response(40, Replicated(sent_ns=30, prev_index=5), hint=2)
    standby.on_response(41, Replicated(sent_ns=10, success=True, match_index=5), 0)
    assert (standby.match_index, standby.next_index) == (0, 3)
    standby.record_sent(40, 5, 5, size=1)
    standby.on_response(50, Replicated(sent_ns=40, success=True, match_index=5), 0)
    standby.on_response(51, Replicated(sent_ns=30, prev_index=5), hint=2)
    assert (standby.match_index, standby.next_index) == (5, 6)
