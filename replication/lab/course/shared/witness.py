"""Checks the extra requirement that n5 is a witness: it votes, but never becomes leader."""


def n5_never_leads(history):
    for event in history.events:
        led = event.name == "role_changed" and event.fields.get("role") == "leader"
        assert not (led and event.node == "n5"), (
            f"n5 became leader in term {event.fields.get('term', 0)}"
        )
