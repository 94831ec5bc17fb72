// Optional enhancement: step through the trace with the arrow keys, or by clicking a row of the diagram.
(() => {
  const trace = document.getElementById("trace");
  if (!trace) return;
  const steps = [...trace.querySelectorAll("details[data-step]")];
  const marks = trace.querySelectorAll("svg [data-step]");
  let at = steps.findIndex((each) => each.open);
  const show = (number) => {
    at = Math.min(Math.max(number, 0), steps.length - 1);
    steps.forEach((each, place) => { each.open = place === at; });
    for (const mark of marks) {
      const step = Number(mark.dataset.step);
      mark.classList.toggle("now", step === at);
      mark.classList.toggle("later", step > at && step < steps.length - 1);
    }
  };
  trace.addEventListener("click", (event) => {
    const mark = event.target.closest("svg [data-step]"), step = event.target.closest("summary")?.parentElement;
    if (mark) show(Number(mark.dataset.step));
    if (step && !step.open) {
      show(steps.indexOf(step));
      event.preventDefault();
    }
  });
  addEventListener("keydown", (event) => {
    const by = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
    if (!by || event.altKey || event.ctrlKey || event.metaKey || event.shiftKey) return;
    show(at + by);
    event.preventDefault();
  });
  show(at);
})();
