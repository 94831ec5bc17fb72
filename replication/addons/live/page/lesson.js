// The captions of a lesson. The current caption depends only on the time, so rewinding restores it.
// The only state is whether its question has been answered.
export class Lesson {
  constructor(box, play) {
    this.box = box; this.moments = []; this.answered = 0;
    box.lastElementChild.onclick = () => this.revealAnswer() || play();
  }

  nextStop(from, to) { return this.moments.find(([at]) => at > from && at <= to)?.[0]; }
  at(t) { return this.moments.findLast(([at]) => at <= t); }

  revealAnswer() {                           // reveals the answer; returns false if no question is open
    if (!this.isAsking) return false;
    this.answered = this.current[0];
    return true;
  }

  draw(t, playing) {
    this.current = this.at(t);
    const [at, statement, question] = this.current ?? [0, "", ""];
    this.answered = Math.min(this.answered, at);   // after a rewind the question is asked again
    this.isAsking = Boolean(question) && at > this.answered && !playing;
    const [paragraph, button] = this.box.children;
    this.box.className = playing || !this.current ? "" : this.isAsking ? "now asks" : "now";
    paragraph.textContent = this.isAsking ? question : statement;
    button.textContent = this.isAsking ? "Answer" : "Continue";
  }
}
