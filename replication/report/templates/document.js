// Optional enhancements: opens the section that a link points to, enables the links to other reports,
// and describes what is under the pointer in a chart.
(() => {
  const unfold = () => {
    const target = document.getElementById(location.hash.slice(1));
    for (let part = target; part; part = part.parentElement) part.open = true;
    target?.scrollIntoView();
  };
  addEventListener("hashchange", unfold);
  // A link to the current target changes no hash, although the reader may have closed its section.
  addEventListener("click", (event) => {
    if (event.target.closest("a")?.getAttribute("href") === location.hash) unfold();
  });
  if (location.hash) unfold();

  // The other reports exist only while this page is in the folder of its run.
  if (/\/(latest|\d{8}T\d{6}Z-[^/]+)\/[^/]+$/.test(location.pathname)) {
    for (const link of document.querySelectorAll("a[data-href]")) link.href = link.dataset.href;
  }

  const tip = Object.assign(document.createElement("div"), { className: "tip", hidden: true });
  document.body.append(tip);
  const showTip = (text, event) => {
    tip.hidden = !text;
    tip.textContent = text ?? "";
    tip.style.left = `${Math.max(0, Math.min(event.clientX + 14, innerWidth - tip.offsetWidth - 20))}px`;
    tip.style.top = `${event.clientY + 16}px`;
  };
  // A touch screen shows no tooltips by itself.
  addEventListener("pointerdown", (event) => {
    const mark = event.target.closest("figure [title], figure :has(> title)");
    const text = mark && (mark.getAttribute("title") ?? mark.querySelector("title").textContent);
    showTip(event.pointerType === "touch" ? text : null, event);
  }, { capture: true });
  addEventListener("scroll", () => (tip.hidden = true));
  for (const metadata of document.querySelectorAll(".plot > metadata")) {
    const plot = metadata.parentElement;
    const { seconds, groups, points } = JSON.parse(metadata.textContent);
    const describeOperation = (event) => {
      const box = plot.getBoundingClientRect();
      const distance = ([at, height]) => Math.hypot(
        box.left + (box.width * at) / seconds - event.clientX,
        box.bottom - (box.height * height) / 100 - event.clientY);
      const reach = event.pointerType === "touch" ? 20 : 8;
      const [nearest] = points.filter((each) => distance(each) < reach).sort((a, b) => distance(a) - distance(b));
      tip.hidden = !nearest;
      if (!nearest) return;
      const [at, , latency, group, operation] = nearest;
      const [outcome, kind] = groups[group];
      showTip(`operation ${operation}: ${kind}, ${outcome}\n${latency} ms, started at ${at.toFixed(2)} s`, event);
    };
    plot.addEventListener("pointermove", describeOperation);
    plot.addEventListener("pointerdown", describeOperation);
    plot.addEventListener("pointerleave", (event) => (tip.hidden ||= event.pointerType !== "touch"));
  }
})();
