// Optional enhancements: opens the section that a link points to, and describes the operation under
// the pointer in a chart of latencies.
(() => {
  const unfold = () => {
    const target = document.getElementById(location.hash.slice(1));
    for (let part = target; part; part = part.parentElement) part.open = true;
    target?.scrollIntoView();
  };
  addEventListener("hashchange", unfold);
  if (location.hash) unfold();

  const tip = Object.assign(document.createElement("div"), { className: "tip", hidden: true });
  document.body.append(tip);
  for (const metadata of document.querySelectorAll(".plot > metadata")) {
    const plot = metadata.parentElement;
    const { seconds, groups, points } = JSON.parse(metadata.textContent);
    plot.addEventListener("pointerleave", () => (tip.hidden = true));
    plot.addEventListener("pointermove", (event) => {
      const box = plot.getBoundingClientRect();
      const distance = ([at, height]) => Math.hypot(
        box.left + (box.width * at) / seconds - event.clientX,
        box.bottom - (box.height * height) / 100 - event.clientY);
      const [nearest] = points.filter((each) => distance(each) < 8).sort((a, b) => distance(a) - distance(b));
      tip.hidden = !nearest;
      if (!nearest) return;
      const [at, , latency, group, operation] = nearest;
      const [outcome, kind] = groups[group];
      tip.textContent = `operation ${operation}: ${kind}, ${outcome}\n${latency} ms, started at ${at.toFixed(2)} s`;
      tip.style.left = `${Math.min(event.clientX + 14, innerWidth - tip.offsetWidth - 20)}px`;
      tip.style.top = `${event.clientY + 16}px`;
    });
  }
})();
