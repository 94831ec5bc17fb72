// The legend of symbols, which is also shown while Python loads.
import {svgElement} from "./svg.js";

const node = (fill, more = {}) => [svgElement("circle", {cx: 24, cy: 20, r: 15, fill, stroke: "var(--soft)", "stroke-width": 2, ...more})];
const diamond = fill => [svgElement("path", {d: "M24 9l11 11l-11 11l-11 -11z", fill})];
const dot = (fill, r = 9) => [svgElement("circle", {cx: 24, cy: 20, r, fill})];
const client = fill => [svgElement("circle", {cx: 24, cy: 12, r: 7, fill}), svgElement("path", {d: "M11 35q0 -15 13 -15t13 15z", fill})];
const chip = more => [svgElement("rect", {x: 3, y: 9, width: 42, height: 22, rx: 4, fill: "#2466cc", ...more})];
const bar = (fill, more = {}) => [svgElement("rect", {x: 3, y: 14, width: 42, height: 12, fill, ...more})];

const SYMBOLS = [
  [node("var(--leader)", {"stroke-width": 5}), "leader"], [node("var(--node)"), "follower"],
  [node("var(--candidate)"), "candidate"], [node("var(--replica)"), "leaderless replica"],
  [node("var(--node)", {stroke: "var(--candidate)", "stroke-width": 5, "stroke-dasharray": "60 40"}), "election timeout"],
  [chip({fill: "var(--paper)", stroke: "#2466cc", "stroke-width": 4, "stroke-dasharray": "6 4"}), "uncommitted log entry"],
  [node("var(--paper)", {stroke: "var(--bad)", "stroke-dasharray": "6 4"}), "crashed node"], [client("var(--ink)"), "client"],
  [client("var(--bad)"), "client waits"], [client("var(--yours)"), "your client"], [chip(), "value of the key"],
  [chip({stroke: "var(--paper)", "stroke-width": 3, "stroke-dasharray": "6 4"}), "hint for another node"], [diamond("var(--ink)"), "client request"], [diamond("var(--yours)"), "your request"],
  [diamond("var(--good)"), "response: ok"], [diamond("var(--bad)"), "response: error"],
  [dot("var(--leader)"), "message with data"], [dot("var(--candidate)"), "vote request or reply"],
  [dot("var(--soft)", 4), "heartbeat or ack"], [dot("var(--bad)"), "lost message"],
  [[svgElement("text", {x: 24, y: 27, "text-anchor": "middle", "font-size": 22, style: "fill:var(--bad);text-decoration:line-through"}, "tea")], "item dropped from a cart"],
  [bar("var(--bad)"), "timeline: client waits"], [bar("var(--fault)", {opacity: .5}), "timeline: fault"],
  [bar("var(--candidate)", {opacity: .8}), "timeline: siblings"], [bar("var(--good)", {x: 21, width: 6}), "timeline: served"],
  [[...dot("var(--bad)", 14), svgElement("path", {d: "M18 14l12 12m0 -12l-12 12", stroke: "#fff", "stroke-width": 4})], "timeline: lost write"],
  [[svgElement("path", {d: "M24 12l-9 16h18z", fill: "var(--ink)"})], "timeline: lesson stop"],
];

export function drawLegend(box) {
  box.replaceChildren(...SYMBOLS.map(([parts, text]) => {
    const row = document.createElement("div"), picture = svgElement("svg", {viewBox: "0 0 48 40", "aria-hidden": true});
    picture.append(...parts); row.append(picture, text);
    return row;
  }));
}
