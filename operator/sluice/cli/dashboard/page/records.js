// Records as a table, and the one that is open. Keys and values arrive as text, and stay text.

import { h } from "./dom.js";
import { changing, redraw } from "./state.js";
import { clock, copyButton, counted, isNarrow, note, pill, sentence, table, visible, visibleLines } from "./widgets.js";

const TOKENS = /("(?:[^"\\]|\\.)*"?:?|[^\s"{}[\],:]+|\{\}|\[\]|[{}[\],])/;
const LONGEST = 20_000;
const LETTER = 7.4; // pixels of a letter in `code`, in the widest of the usual fonts
const timeOf = (record) => (record.time ? clock(record.time) : String(record.timestamp ?? "no time"));
const placeOf = (record) => `${record.partition}:${record.offset}`;

/** JSON is coloured and indented as text, since parsing it would round its numbers. */
function colour(json, indented) {
  let depth = 0;
  const line = (change) => (indented ? `\n${"  ".repeat(Math.max(0, (depth += change)))}` : "");
  return json.split(TOKENS).filter(Boolean).map((token) => {
    if (token === ",") return `,${line(0) || " "}`;
    if (token === "{" || token === "[") return token + line(1);
    if (token === "}" || token === "]") return line(-1) + token;
    if (token.endsWith('":')) return h("span.json-name", `${visible(token)} `);
    return h(token[0] === '"' ? "span.json-text" : "span.json-other", visible(token));
  });
}

/** The key or the value of a record or header: in `full`, or its beginning in one line. */
function content(of, name, full) {
  const form = of[`${name}Form`], text = of[name];
  if (form === "null") return h("span.soft", "null");
  const shown = text.slice(0, full ? LONGEST : 160), left = text.length - shown.length;
  const rest = left > 0 && h("span.soft", ` … ${counted(left, "more character")}`);
  if (form === "hex") return [`0x${shown}`, rest];
  if (form === "text") return [full ? visibleLines(shown) : visible(shown), rest];
  return [colour(shown, full), rest];
}

function opener(record, state) {
  const isOpen = Boolean(state.open) && placeOf(state.open) === placeOf(record);
  const onclick = () => {
    state.open = isOpen ? null : record;
    redraw();
    requestAnimationFrame(() => document.querySelector(".detail h2")?.scrollIntoView({ block: "nearest" }));
  };
  return h("button.open", { "aria-expanded": String(isOpen), "aria-label": timeOf(record), onclick },
    h("code", isNarrow() && record.time ? timeOf(record).slice(11, 19) : timeOf(record)));
}

/** Columns are in a font of fixed width, so their texts' lengths say how wide they have to be. */
export function recordTable(records, state) {
  const fitting = (length, least, most = Infinity) =>
    `${Math.ceil(LETTER * Math.min(most, Math.max(least, ...records.map(length))))}px`;
  const headersLength = ({ headers }) =>
    headers.reduce((sum, { name, value }) => sum + name.length + (value?.length ?? 4) + 3, 0);
  const headers = (record) => h("code", record.headers.slice(0, 8).map((one, index) =>
    [index > 0 && ", ", h("span.json-name", `${visible(one.name)}=`), content(one, "value")]));
  return h(".records", table("Records", [
    { title: isNarrow() ? "UTC" : "Time (UTC)", width: fitting((record) => timeOf(record).length, 10), narrow: "70px",
      cell: (record) => opener(record, state) },
    { title: "Partition:offset", width: fitting((record) => placeOf(record).length, 16),
      cell: (record) => h("code", placeOf(record)) },
    { title: "Key", width: `minmax(40px, ${fitting(({ key }) => (key?.length ?? 2) + 2, 5, 20)})`,
      cell: (record) => h("code", content(record, "key")) },
    records.some((record) => record.headers.length) &&
      { title: "Headers", width: `minmax(60px, ${fitting(headersLength, 8, 24)})`, cell: headers },
    { title: "Value", width: "minmax(200px, 1fr)", narrow: "minmax(0, 1fr)", cell: (record) => [
      record.deadLetter && [pill("bad", "dead letter"), " "],
      record.valueNote && [pill("warn", "doesn't fit schema"), " "],
      h("code", content(record, "value")),
    ] },
  ], records, placeOf));
}

export function recordDetail(state) {
  const record = state.open, letter = record.deadLetter;
  const block = (title, body) => [h("span.soft.small", title), h("pre", { tabindex: 0 }, body)];
  const part = (name, title) => {
    const [form, id, misfit] = ["Form", "SchemaId", "Note"].map((end) => record[name + end]);
    const caption = `${title}: ${form}${id == null ? "" : `, schema ${id}`}`;
    return [block(caption, content(record, name, true)), misfit && note("warn", visible(sentence(misfit)))];
  };
  const header = (one) => h("div", h("span.json-name", `${visible(one.name)}: `), content(one, "value", true));
  const origin = letter?.topic == null ? "Without a source record"
    : `From ${letter.topic}, partition ${letter.partition ?? "?"}, offset ${letter.offset ?? "?"}`;
  return h("section.detail.padded", { "aria-label": "Record" },
    h(".row",
      h("h2.grow", `Partition ${record.partition}, offset ${record.offset}`),
      h("code.soft", timeOf(record)),
      record.value != null && copyButton("Copy value", record.value),
      h("button", { onclick: changing(() => (state.open = null)) }, "Close")),
    letter && note("bad", visible(`${origin}: ${letter.reason ?? "no reason is given"}`)),
    h(".stack.tight", part("key", "Key"), record.headers.length > 0 && block("Headers", record.headers.map(header))),
    h(".stack.tight", part("value", "Value")));
}
