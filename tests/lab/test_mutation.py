"""The mutation operators change only what students write."""

from tests.support.mutation import make_mutants

STARTER = """
class Counter:
    def start(self):
        self.name = "supplied"

    def receive(self, sender, message):
        pass
"""
SOLUTION = """
class Counter:
    def start(self):
        self.name = "supplied"
        self.term = self.disk.get("term", 0)

    def receive(self, sender, message):
        if message.term > self.term:
            self.term = self.disk["term"] = message.term
"""


def test_each_operator_applies_to_the_students_code_only() -> None:
    mutants = {mutant.name: mutant.text for mutant in make_mutants(SOLUTION, STARTER)}
    assert [*mutants] == [
        "start: delete self.term = self.disk.get('term', 0)",
        "start: self.disk.get('term', 0) -> 0",
        "receive: message.term > self.term -> True",
        "receive: message.term > self.term -> False",
        "receive: message.term > self.term -> message.term >= self.term",
        "receive: message.term > self.term -> message.term < self.term",
        "receive: message.term > self.term -> message.term != self.term",
        "receive: delete self.term = self.disk['term'] = message.term",
        "receive: skip assignment to self.term",
        "receive: skip assignment to self.disk['term']",
        "receive: insert self.term = 0",
        "start: expire self.disk.get('term', 0)",
        "receive: expire self.term",
    ]
    assert all("self.name = 'supplied'" in text for text in mutants.values())
    assert (
        "self.term = _ = message.term" in mutants["receive: skip assignment to self.disk['term']"]
    )
    assert "self.term = 0\n        if message" in mutants["receive: insert self.term = 0"]


def test_write_moves_behind_a_later_message_also_through_helpers() -> None:
    text = f"""{STARTER}
    def save(self):
        self.disk["term"] = 1

    def on_timer(self, timer):
        self.send("n2", 1)
        self.save()
        self.set_timer(timer, 1)
        self.send("n3", 2)
"""
    [mutant] = make_mutants(text, text)
    assert mutant.name == "on_timer: move self.save() after self.send('n3', 2)"
    assert mutant.text.endswith("self.send('n3', 2)\n        self.save()")
