// Parts that all views are built of, and the formats of numbers and times.

import { h } from "./dom.js";
import { address, changing, redraw, remember, route } from "./state.js";

/** Whether the screen is as narrow as a phone's. style.css has the same limit. */
export const isNarrow = () => innerWidth < 700;

/** Large integers arrive as strings, so that no digit is lost. Unknown is a dash, never 0. */
export const count = (number) => (number == null ? "–" : BigInt(number).toLocaleString("en-US"));
export const counted = (number, noun) => `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
export const iso = (time) => new Date(time).toISOString().replace(".000Z", "Z");
export const clock = (time) =>
  (time == null ? "–" : String(typeof time === "number" ? iso(time) : time).replace("T", " ").replace("Z", ""));

export function bytes(number) {
  if (number == null) return "–";
  const power = Math.min(5, Math.floor(Math.log2(Math.max(1, number)) / 10));
  return `${(number / 1024 ** power).toFixed(power ? 1 : 0)} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB"][power]}`;
}

export function duration(seconds) {
  if (seconds == null) return "–";
  const [size, unit] = [[86400, "d"], [3600, "h"], [60, "min"]].find(([size]) => seconds >= size) ?? [1, "s"];
  return `${Number((seconds / size).toFixed(seconds < 10 * size && size > 60 ? 1 : 0))} ${unit}`;
}

export function ago(time) {
  const seconds = (Date.now() - new Date(time)) / 1000;
  return time == null ? "–" : seconds < -5 ? `in ${duration(-seconds)}` : `${duration(Math.max(0, seconds))} ago`;
}

/** Invisible characters, such as those that turn the direction of text, are shown as escapes. */
export const visible = (text) =>
  text.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, (one) => `\\u{${one.codePointAt(0).toString(16)}}`);
export const visibleLines = (text) => text.split("\n").map(visible).join("\n");

/**
 * A message as a sentence. Sluice's messages begin in lower case and have no full stop, since others are built of them.
 * A name at the start keeps its case, and a command or an expression at the end gets no full stop, so it can be copied.
 */
export function sentence(text) {
  const word = text.match(/^[a-z]+(?=[,:]? )/)?.[0];
  const isName = !word || word === "kubectl" || word === route.path.slice(1).at(-1);
  const hasEnd = /[.!?:…]$/.test(text) || /kubectl |\bvalue[.[]/.test(text.split(". ").at(-1));
  return (isName ? text : text[0].toUpperCase() + text.slice(1)) + (hasEnd ? "" : ".");
}

export const crumbs = (section, path, name) =>
  h("h1", h("a.soft", { href: address(path) }, section), h("span.soft", " / "), name);
/** A link to the record at a position. Without a `cluster`, it is in the one that the page shows. */
export function recordLink({ cluster, topic, partition, offset }, text = `${partition}:${offset}`) {
  const position = `${partition}:${offset}`;
  const href = address(["topics", topic, position], cluster ? { cluster, user: null } : {});
  return h("a", { href, title: `Open the record ${visible(topic)}/${position}` }, text);
}

const TOPIC = String.raw`[\w.-]*\w`;
/** The forms in which Sluice's messages print a position. */
const POSITION = new RegExp([
  String.raw`(?<![\w./-])(?<topic1>${TOPIC})/(?<partition1>\d+):(?<offset1>\d+)`,
  String.raw`offset (?<offset2>\d+) of partition (?<partition2>\d+)(?: of (?<topic2>${TOPIC})(?=[:,.;)]|$))?`,
  String.raw`offset (?<offset3>\d+) (?:of|in) (?<topic3>${TOPIC})-(?<partition3>\d+)\b`,
].join("|"), "g");

/** A message in which each position is a link. `source` is the { cluster, topic } that it is about; null for none. */
export function linkPositions(text, source) {
  if (!source) return text;
  const parts = [];
  let done = 0;
  for (const { 0: printed, index, groups } of text.matchAll(POSITION)) {
    const read = (name) => groups[`${name}1`] ?? groups[`${name}2`] ?? groups[`${name}3`];
    const topic = read("topic") ?? source.topic;
    if (!topic) continue;
    const record = { cluster: source.cluster, topic, partition: read("partition"), offset: read("offset") };
    parts.push(text.slice(done, index), recordLink(record, printed));
    done = index + printed.length;
  }
  return [...parts, text.slice(done)];
}

export const pill = (tone, text) => h(`span.pill.${tone}`, text);
export const note = (tone, ...text) => h(`p.note.${tone}`, { role: tone === "bad" ? "alert" : null }, text);
export const notes = (texts = [], tone = "plain", source = null) =>
  texts.map((text) => note(tone, linkPositions(visibleLines(sentence(text)), source)));
export const failure = (error) => error && note("bad", visibleLines(sentence(error.message)));
export const empty = (title, ...text) => h(".empty", h("h2", title), h("p", text));
export const card = (title, tools, ...body) =>
  h("section.card", { "aria-label": title }, h("header.row", h("h2", title), tools), body);
export const facts = (pairs) =>
  h("dl.facts", Object.entries(pairs).map(([name, value]) => value != null && h("div", h("dt", name), h("dd", value))));
export const meter = (percent, tone, label) =>
  h(`.meter.${tone}`, { role: "progressbar", "aria-label": label, "aria-valuenow": Math.floor(percent) },
    h("div", { style: `width: ${percent}%` }));
export const readiness = (ready, reason) =>
  pill(ready ? "good" : ready === false && reason !== "Standby" ? "bad" : "plain", reason ?? "Waiting");

/** A button that keeps the focus while it is `off`, which one with the attribute `disabled` would lose. */
export const button = (label, onclick, { off, ...more } = {}) =>
  h("button", { type: "button", onclick: off ? null : changing(onclick), "aria-disabled": off ? "true" : null,
    ...more }, label);

/** An input for `values[name]`. */
export const input = (values, name, more) => h("input", {
  value: values[name], spellcheck: "false", autocomplete: "off",
  oninput: changing((event) => (values[name] = event.target.value)), ...more,
});

export const field = (label, values, name, { wide, ...more }) =>
  h("label.field", { key: name, class: wide && "wide" }, label, input(values, name, more));

export const checkbox = (label, checked, change) => h("label.row.soft.small.check",
  h("input", { type: "checkbox", checked, onchange: changing((event) => change(event.target.checked)) }), label);

export const select = (options, value, change, label) =>
  h("select", { value, "aria-label": label, onchange: changing((event) => change(event.target.value)) },
    options.map(([value, text = value]) => h("option", { key: value, value }, text)));

export function copyButton(label, text) {
  const state = remember(`copy ${label}`, {});
  const show = (said) =>
    (Object.assign(state, { said }), redraw(), setTimeout(changing(() => (state.said = null)), 1500));
  const onclick = () =>
    navigator.clipboard.writeText(text).then(() => show("Copied"), () => show("The browser didn't allow copying"));
  return h("button", { key: label, type: "button", onclick }, state.said ?? label);
}

/** The view of a live answer, or that it is loading, forbidden or failing. Old data stay, and are marked. */
export function loaded({ data, error, at, overdue }, view) {
  if (data) {
    const why = error ? sentence(error.message) : (overdue && at && "The next update is overdue.");
    const since = why && note(error ? "bad" : "warn", h("b", `Not live${at ? `: as of ${ago(at)}` : ""}. `), why);
    return [since, h(".stack", { key: "data", class: why && "stale" }, view(data))];
  }
  if (!error) return h(".empty.loading.soft", { role: "status" }, overdue ? "Still waiting…" : "Loading…");
  const title = error.status === 403 ? "You may not see this" : "This can't be shown";
  return h(".card", { role: "alert" }, empty(title, sentence(error.message)));
}

const LETTER = 7.4; // pixels of a letter in `code`, in the widest of the usual fonts

/** The width of a column whose texts have these `lengths`, within the `least` and the `most` letters. */
export const fitting = (lengths, least, most = Infinity) =>
  `${Math.ceil(LETTER * Math.min(most, Math.max(least, ...lengths)))}px`;

const ROW = 32, SPARE = 12;

/**
 * A table that has only the rows in sight. A column is { title, width, narrow, cell, tip, number, sort }, or false.
 * Where there is little room, the table has only the columns with a `narrow` width. If it is sorted by another
 * column, that column replaces the last one, so that the order can be seen.
 */
export function table(name, allColumns, rows, keyOf) {
  const hasLittleRoom = isNarrow();
  const state = remember(`table ${name}`, { top: 0 });
  const widthOf = (column) => (hasLittleRoom ? column.narrow : column.width);
  const columns = allColumns.filter((column) => column && widthOf(column));
  const sorted = allColumns.find((column) => column?.sort && column.title === state.by);
  if (sorted && !columns.includes(sorted)) columns.splice(-1, 1, { ...sorted, narrow: "100px" });
  const by = columns.find((column) => column.title === state.by)?.sort;
  if (by) rows = rows.toSorted((a, b) =>
    (by(a) == null) - (by(b) == null) || (by(a) > by(b) ? 1 : by(a) < by(b) ? -1 : 0) * state.way);
  const shown = Math.ceil(innerHeight / ROW) + 2 * SPARE;
  const first = Math.max(0, Math.min(Math.floor(state.top / ROW) - SPARE, rows.length - shown));
  const part = rows.slice(first, first + shown);
  const heading = ({ title, number, sort }) => {
    const way = state.by === title && state.way;
    const onclick = changing(() => Object.assign(state, { by: title, way: way ? -way : number ? -1 : 1 }));
    return h("div",
      { role: "columnheader", class: number && "number", "aria-sort": way && (way > 0 ? "ascending" : "descending") },
      sort ? h("button", { onclick }, title, way && (way > 0 ? " ↑" : " ↓")) : title);
  };
  // A table that is drawn for the first time begins at its top.
  if (!document.querySelector(`.table[aria-label="${name}"]`) && state.top) (state.top = 0), redraw();
  return h(".table", {
    key: name, role: "table", "aria-label": name, "aria-rowcount": rows.length + 1, onkeydown: moveInTable,
    style: `--columns: ${columns.map(widthOf).join(" ")}`, class: hasLittleRoom && "compact",
    onscroll: changing((event) => (state.top = event.target.scrollTop)),
  },
  h(".tr.head", { role: "row" }, columns.map(heading)),
  h(".rows", { role: "rowgroup", style: `padding-top: ${first * ROW}px; height: ${rows.length * ROW}px` },
    part.map((row, index) => h(".tr", { key: keyOf(row), role: "row", "aria-rowindex": first + index + 2 },
      columns.map(({ cell, tip, number }) => {
        const content = cell(row);
        const title = tip ? tip(row) : typeof content === "string" && content;
        return h("div", { role: "cell", class: number && "number", title }, content);
      })))));
}

function moveInTable(event) {
  const row = event.target.closest(".tr:not(.head)");
  const next = { ArrowDown: row?.nextSibling, ArrowUp: row?.previousSibling }[event.key]?.querySelector(".open");
  if (next) event.preventDefault(), next.focus();
}

/** An input that filters a table by all its words, and the rows that are left. Enter or ↓ go to the first row. */
export function filtered(label, rows, textOf) {
  const state = remember(label, { text: "" });
  const words = state.text.toLowerCase().split(/\s+/);
  const left = rows.filter((row) => words.every((word) => textOf(row).toLowerCase().includes(word)));
  const box = h("input.end", {
    type: "search", placeholder: `${label}  ( / )`, "aria-label": label, value: state.text,
    oninput: changing((event) => ((state.text = event.target.value), document.querySelector(".table")?.scrollTo(0, 0))),
    onkeydown: (event) => {
      if (!["Enter", "ArrowDown"].includes(event.key)) return;
      event.preventDefault();
      document.querySelector(".table .open")?.focus();
    },
  });
  const amount = h("span.soft", left.length < rows.length && `${count(left.length)} of `, count(rows.length));
  return [[amount, box], left];
}
