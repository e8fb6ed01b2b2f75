// Records as a table, and one record in full. Keys and values arrive as text, and stay text.

import { h } from "./dom.js";
import { TOKEN, chosenFields, columnChooser, fieldsOf } from "./fields.js";
import { address, redraw } from "./state.js";
import { waitingPills } from "./waiting.js";
import { button, clock, copyButton, counted, fitting, isNarrow, note, pill, recordLink, sentence, table, visible,
  visibleLines } from "./widgets.js";

const TOKEN_OR_REST = new RegExp(`(${TOKEN.source})`, "s"); // JSON that is cut may end inside a string
const JAVA_PACKAGE = /^([a-z_][\w]*\.)+(?=[A-Z][\w$]*(:|$))/;
const LONGEST_IN_ROW = 240;
const LONGEST = 20_000;
const timeOf = (record) => (record.time ? clock(record.time) : String(record.timestamp ?? "no time"));
const positionOf = (record) => `${record.partition}:${record.offset}`;

/** JSON is coloured and indented as text, since parsing it would round its numbers. */
function colour(json, indented) {
  let depth = 0;
  const line = (change) => (indented ? `\n${"  ".repeat(Math.max(0, (depth += change)))}` : "");
  return json.split(TOKEN_OR_REST).filter(Boolean).map((token) => {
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
  const shown = text.slice(0, full ? LONGEST : LONGEST_IN_ROW), left = text.length - shown.length;
  const rest = left > 0 && h("span.soft", ` … ${counted(left, "more character")}`);
  if (form === "hex") return [`0x${shown}`, rest];
  if (form === "text") return [full ? visibleLines(shown) : visible(shown), rest];
  return [colour(shown, full), rest];
}

function opener(record, state) {
  const isOpen = Boolean(state.open) && positionOf(state.open) === positionOf(record);
  const onclick = () => {
    state.open = isOpen ? null : record;
    redraw();
    requestAnimationFrame(() => document.querySelector(".detail h2")?.scrollIntoView({ block: "nearest" }));
  };
  return h("button.open", { "aria-expanded": String(isOpen), "aria-label": timeOf(record), onclick },
    h("code", isNarrow() && record.time ? timeOf(record).slice(11, 19) : timeOf(record)));
}

function headersColumn(records) {
  const length = ({ headers }) =>
    headers.reduce((sum, { name, value }) => sum + name.length + (value?.length ?? 4) + 3, 0);
  const cell = (record) => h("code", record.headers.slice(0, 8).map((one, index) =>
    [index > 0 && ", ", h("span.json-name", `${visible(one.name)}=`), content(one, "value")]));
  return { title: "Headers", width: `minmax(60px, ${fitting(records.map(length), 8, 24)})`, cell };
}

/** The record that a dead letter was made of, as the commands print it. */
function describeOrigin({ topic, partition, offset }) {
  return topic == null ? "no source record" : visible(`${topic}/${partition ?? "?"}:${offset ?? "?"}`);
}

function originLink(letter) {
  const hasPosition = letter.topic != null && letter.partition != null && letter.offset != null;
  return hasPosition ? recordLink(letter, describeOrigin(letter)) : describeOrigin(letter);
}

const reasonOf = (letter) => letter.reason ?? "no reason is given";

function deadLetterColumns(letters) {
  const origins = letters.map((letter) => describeOrigin(letter).length);
  const shortReason = (letter) => visible(reasonOf(letter).replace(JAVA_PACKAGE, "").slice(0, LONGEST_IN_ROW));
  return [
    { title: "Origin", width: fitting(origins, 8, 40),
      cell: ({ deadLetter }) => deadLetter && h("code.origin", originLink(deadLetter)) },
    { title: "Reason", width: "minmax(200px, 1fr)", narrow: "minmax(90px, 1fr)",
      cell: ({ deadLetter }) => deadLetter && h("span.toned.bad", shortReason(deadLetter)),
      tip: ({ deadLetter }) => deadLetter && visibleLines(reasonOf(deadLetter).slice(0, 1000)) },
  ];
}

/** A string is shown without its quotes, and its colour tells it from a number. */
function fieldCell(json) {
  if (json == null) return h("span.soft", { title: "The value doesn't have this field" }, "–");
  if (json === '""' || !json.startsWith('"')) return h("code", colour(json.slice(0, LONGEST_IN_ROW), false));
  return h("code", visible(JSON.parse(json).slice(0, LONGEST_IN_ROW)));
}

function fieldColumn(path, records) {
  const jsonOf = (record) => fieldsOf(record).get(path);
  const lengths = records.map((record) => jsonOf(record)?.length ?? 0);
  const heading = Math.min(path.length + 2, 30);
  return {
    title: visible(path),
    width: `minmax(${fitting(lengths, heading, Math.max(heading, 12))}, ${fitting(lengths, heading, 60)})`,
    narrow: fitting(lengths, heading, Math.max(heading, 20)),
    cell: (record) => fieldCell(jsonOf(record)),
  };
}

const valueCell = (record) => [
  record.valueNote && [pill("warn", "doesn't fit schema"), " "],
  h("code", content(record, "value")),
];

/** Chosen fields replace the value, unless a record has none of them, or doesn't fit its schema. */
export function recordTable(place, records, state) {
  const { topic } = place;
  const waitingPill = waitingPills(place);
  const paths = chosenFields();
  const letters = records.map((record) => record.deadLetter).filter(Boolean);
  const needsValue = (record) => record.valueNote || !paths.some((path) => fieldsOf(record).has(path));
  const hasOnlyLetters = letters.length === records.length;
  const hasHeaders = records.some((record) => record.headers.length);
  const keyLengths = records.map(({ key }) => (key?.length ?? 2) + 2);
  const positionWidth = fitting(records.map((record) => positionOf(record).length), 8);
  return h(".records.fitted", columnChooser(records), table("Records", [
    { title: isNarrow() ? "UTC" : "Time (UTC)", width: fitting(records.map((record) => timeOf(record).length), 10),
      narrow: "62px", cell: (record) => opener(record, state) },
    { title: "Position", width: positionWidth, narrow: positionWidth,
      cell: (record) => h("code", recordLink({ topic, partition: record.partition, offset: record.offset })) },
    waitingPill && { title: "State", width: "124px", narrow: "96px", cell: waitingPill },
    { title: "Key", width: `minmax(40px, ${fitting(keyLengths, 5, 20)})`,
      cell: (record) => h("code", content(record, "key")) },
    hasHeaders && !hasOnlyLetters && headersColumn(records),
    ...(letters.length ? deadLetterColumns(letters) : []),
    ...paths.map((path) => fieldColumn(path, records)),
    records.some(needsValue) &&
      { title: "Value", width: "minmax(200px, 1fr)", narrow: !hasOnlyLetters && "minmax(120px, 1fr)", cell: valueCell },
  ], records, positionOf));
}

/** All of a record. With `close`, it has a button that calls this function. */
export function recordDetail(place, record, close) {
  const { topic } = place;
  const letter = record.deadLetter;
  const block = (title, body) => [h("span.soft.small", title), h("pre", { tabindex: 0 }, body)];
  const part = (name, title) => {
    const [form, id, size, misfit] = ["Form", "SchemaId", "Bytes", "Note"].map((end) => record[name + end]);
    const caption = [`${title}: ${form}`, id != null && `, schema ${id}`, size != null && `, ${counted(size, "byte")}`];
    return [block(caption, content(record, name, true)), misfit && note("warn", visible(sentence(misfit)))];
  };
  const header = (one) => h("div", h("span.json-name", `${visible(one.name)}: `), content(one, "value", true));
  const onward = { partition: record.partition, from: `offset:${record.offset}`, columns: chosenFields().join(",") };
  return h("section.detail.padded", { "aria-label": "Record" },
    h(".row",
      h("h2.grow", `Partition ${record.partition}, offset ${record.offset}`),
      h("code.soft", timeOf(record), record.time && " UTC"),
      waitingPills(place)?.(record),
      h("a.button", { href: address(["topics", topic], onward) }, "Read from here"),
      record.value != null && copyButton("Copy value", record.value),
      close && button("Close", close)),
    letter && note("bad", "Dead letter from ", originLink(letter), ": ", visible(reasonOf(letter))),
    h(".stack.tight", part("key", "Key"), record.headers.length > 0 && block("Headers", record.headers.map(header))),
    h(".stack.tight", part("value", "Value")));
}
