// The small figures around a node: its clients, and the values that it stores.
import {svgElement, valueColour} from "./svg.js";

const VALUES_WIDTH = 270;                  // of all values of a node together
const VALUES_MAX = 3;                      // siblings that are drawn; the others are counted
const FONT_SIZES = [28, 26, 24, 22], CHIP_WIDTH_MIN = 84, PADDING = 14;
const ruler = document.createElement("canvas").getContext("2d");

export function drawClient([x, y], label, attributes) {
  const figure = svgElement("g", attributes);
  figure.append(svgElement("circle", {cx: x, cy: y - 9, r: 9}), svgElement("path", {d: `M${x - 16} ${y + 20}q0 -20 16 -20t16 20z`}),
    svgElement("text", {x, y: y - 25, "text-anchor": "middle", "font-size": 26, "font-weight": 600}, label));
  return figure;
}

function textWidth(text, size) {
  ruler.font = `600 100px ${getComputedStyle(document.body).fontFamily}`;
  return ruler.measureText(text).width * size / 100;
}

// Returns the attributes that condense a text if it is wider than `widthMax`. No text is cut off, since values may differ only at their ends.
export const fitWidth = (text, size, widthMax) => textWidth(text, size) > widthMax ? {textLength: widthMax, lengthAdjust: "spacingAndGlyphs"} : {};

// Returns the box and the font size of each value, relative to the top left corner of the first.
// The values are side by side if they are legible in that way, and otherwise each has a row.
function layOutValues(texts) {
  const widthsAt = size => texts.map(text => Math.max(CHIP_WIDTH_MIN, textWidth(text, size) + PADDING)), sum = widths => widths.reduce((a, b) => a + b, 0);
  const size = FONT_SIZES.find(each => sum(widthsAt(each)) <= VALUES_WIDTH);
  if (size) return widthsAt(size).map((width, i, widths) => ({left: sum(widths.slice(0, i)), top: 0, width, height: 42, size}));
  const smallest = FONT_SIZES.at(-1), width = Math.min(VALUES_WIDTH, Math.max(...widthsAt(smallest))), height = texts.length > 1 ? 27 : 42;
  return texts.map((_, i) => ({left: 0, top: i * height, width, height, size: smallest}));
}

// Draws a node's values, and a red frame around siblings. `requests` are the numbers of the user's writes.
export function drawValues(x, y, values, requests, isHint) {
  const shown = values.length > VALUES_MAX ? [...values.slice(0, VALUES_MAX - 1), `+${values.length - VALUES_MAX + 1}`] : values;
  const chips = layOutValues(shown), corner = chips.at(-1), group = svgElement("g", {class: "values"});
  const fullWidth = corner.left + corner.width, fullHeight = corner.top + corner.height, origin = x - fullWidth / 2;
  group.append(svgElement("title", {}, values.join("\n")));
  if (values.length > 1) group.append(svgElement("rect", {x: origin - 7, y, width: fullWidth + 14, height: fullHeight + 12, rx: 9, fill: "var(--paper)", stroke: "var(--bad)", "stroke-width": 5}));
  chips.forEach(({left, top, width, height, size}, i) => {
    const fill = shown[i] === values[i] ? valueColour(values[i], requests?.[i]) : "#555";
    group.append(svgElement("rect", {x: origin + left + 1, y: y + 6 + top, width: width - 2, height, rx: 6, fill, stroke: "#fff", "stroke-width": 2, ...(isHint ? {"stroke-dasharray": "6 4"} : {})}),
      svgElement("text", {x: origin + left + width / 2, y: y + 6 + top + height / 2 + size / 3, "text-anchor": "middle", "font-size": size, "font-weight": 600,
        ...fitWidth(shown[i], size, width - PADDING / 2), style: "fill:#fff"}, shown[i]));
  });
  return group;
}
