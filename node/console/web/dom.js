// Building and updating the page. Strings only ever become text nodes and attribute values.

export const $ = (id) => document.getElementById(id);

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== undefined && value !== false) element.setAttribute(name, value);
  }
  element.append(...present(children));
  return element;
}

// present flattens a list of children and drops those that a condition has left out.
const present = (children) => children.flat(Infinity).filter((c) => c !== undefined && c !== null && c !== false && c !== "");

// h makes an HTML element from "tag.class.class", and svg an SVG element.
export function h(name, attributes = {}, ...children) {
  const [tag, ...classes] = name.split(".");
  return fill(document.createElement(tag), { class: classes.join(" ") || undefined, ...attributes }, children);
}

export function svg(tag, attributes = {}, ...children) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

// show gives parent these children. It changes only what differs, so that focus, selection and scrolling
// survive a refresh.
export function show(parent, ...children) {
  const wanted = present(children).map((c) => (c instanceof Node ? c : new Text(c)));
  wanted.forEach((next, i) => {
    const old = parent.childNodes[i];
    if (!old) parent.append(next);
    else if (old.nodeName !== next.nodeName) old.replaceWith(next);
    else if (old.isEqualNode(next)) return;
    else if (old instanceof Text) old.data = next.data;
    else update(old, next);
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

function update(old, next) {
  for (const name of old.getAttributeNames()) if (!next.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of next.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  show(old, ...next.childNodes);
}

// table makes a table from columns, such as "Name" or "Keys.number", and rows of [attributes, ...cells].
// On a narrow screen, each cell shows its column's name.
export function table(columns, rows) {
  const heads = columns.map((c) => c.split("."));
  const cell = (content, i) => h(i ? "td" : "th", { scope: i ? undefined : "row", class: heads[i][1], "data-label": heads[i][0] }, content);
  return h("table", {},
    h("thead", {}, h("tr", {}, heads.map(([name, kind]) => h("th", { scope: "col", class: kind }, name)))),
    h("tbody", {}, rows.map(([attributes, ...cells]) => h("tr", attributes, cells.map(cell)))));
}

// Each level has a shape as well as a colour.
const shapes = {
  good: "M1.5 6.5l3 3 6-7",
  warn: "M6 1.5l4.8 8.7H1.2z",
  bad: "M2 2l8 8M10 2l-8 8",
  idle: "M2.5 6h7",
};

export const icon = (level) => svg("svg", { class: `icon ${level}`, viewBox: "0 0 12 12", "aria-hidden": "true" }, svg("path", { d: shapes[level] }));

export const status = (level, text) => h(`span.status.${level}`, {}, icon(level), text);
