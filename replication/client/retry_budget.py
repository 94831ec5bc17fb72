"""Limits the retries of requests that an overloaded node has refused.

Without a limit, each refused request returns several times, and the node spends its time on
refusals. As in gRPC's retry throttling (gRFC A6), successes earn the tokens that retries cost.
"""

SUCCESSES_PER_RETRY = 10
RETRIES_MAX = 500  # in a burst, such as the requests that a leadership transfer refuses


class RetryBudget:
    """A token bucket that the clients at one location share."""

    def __init__(self) -> None:
        self._tokens = RETRIES_MAX * SUCCESSES_PER_RETRY

    def record_success(self) -> None:
        if self._tokens < RETRIES_MAX * SUCCESSES_PER_RETRY:
            self._tokens += 1

    def take_retry(self) -> bool:
        """Pay for one retry, and return True; or return False if the budget is used up."""
        if self._tokens < SUCCESSES_PER_RETRY:
            return False
        self._tokens -= SUCCESSES_PER_RETRY
        return True
