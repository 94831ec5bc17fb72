"""Checks Raft's Election Safety property: at most one leader per term (Raft §5.2)."""


def at_most_one_leader_per_term(history):
    leaders = {}
    for event in history.events:
        if event.name == "role_changed" and event.fields.get("role") == "leader":
            term = event.fields.get("term", 0)
            first = leaders.setdefault(term, event.node)
            assert first == event.node, f"{first} and {event.node} were both leader in term {term}"
