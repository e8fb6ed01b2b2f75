// A topic's offsets over time, with a search's matches in them, and groups, snapshots and replays beneath them.
// Dragging or keys select a range; on a group's page, one time.

import { h } from "./dom.js";
import { remarks } from "./listings.js";
import { changing, live, remember, route, setQuery } from "./state.js";
import { button, card, clock, count, counted, duration, empty, iso, loaded } from "./widgets.js";

const DAY = 86_400_000;
const MOST_ROWS = 12;
const LANES = {
  group: ["Groups", "warn"], snapshot: ["Snapshots", "plain"], replay: ["Replays", "violet"],
  write: ["Incoming", "good"], rewind: ["Rewinds", "bad"],
};
/** Only a replay that has written records or moved its group gets a filled bar in its lane's colour. */
const LOOKS = {
  Waiting: "warn hollow", Nothing: "plain hollow", Unknown: "plain hollow", Dismissed: "plain hatched",
};
const TICK_SECONDS = [1, 5, 15, 30, 60, 300, 900, 1800, 3600, 10800, 21600, 43200, 86400, 172800, 604800];
const key = (name) => h("kbd", name);
const HINT = ["Drag to select a range, or press ", key("Shift"), " with ", key("←"), " ", key("→"), ". ",
  key("+"), " ", key("-"), " zoom, ", key("Esc"), " clears."];
const REWIND_HINT = ["Click the time to rewind to, or press ", key("←"), " ", key("→"), " and ", key("Enter"), ". ",
  key("+"), " ", key("-"), " zoom, ", key("Esc"), " clears."];
const pageWidth = () => Math.min(innerWidth, 1560);

/** The time that a typed bound stands for, or NaN. One without a time zone is in UTC, like all times on the page. */
function instant(text) {
  const [, day, hour = "00:00", zone = "Z"] =
    text.trim().match(/^(\d{4}-\d\d-\d\d)(?:[T ]([\d:.]+)(Z|[+-]\d\d:\d\d)?)?$/) ?? [];
  return day ? Date.parse(`${day}T${hour}${zone}`) : NaN;
}

/**
 * `choice` is { from, to, matches, choose, clear }: the selection as text, the times of its matches, and how to change
 * it. With a `group`, one time is chosen, and other groups and their Rewinds aren't drawn. `subject` stands behind the
 * card's title.
 */
export function timelineCard(place, choice, subject) {
  const { start, end, last } = route.query, { from, to } = choice;
  const state = remember("timeline", {});
  const answer = live("timeline", { ...place, start, end, last, buckets: innerWidth < 900 ? 70 : 200 }, 5);
  // While another part loads, the last one stays, so that the plot keeps the focus.
  const data = (state.data = answer.data ?? (answer.error ? null : state.data));
  const show = (values) =>
    ((state.at = state.anchor = null), setQuery({ start: null, end: null, last: null, ...values }, true));
  const [first, final] = [data?.start, data?.end].map(Date.parse);
  const chosen = (from || to) && [from ? instant(from) : first, to ? instant(to) : final];
  const range = chosen && chosen[0] < chosen[1] ? chosen : null;
  const around = ([a, b], margin) =>
    show({ start: Math.max(1, Math.round(a - (b - a) * margin)), end: Math.round(b + (b - a) * margin) });
  const zoom = {
    in: () => range && (choice.group ? around([range[0] - (final - first) / 8, range[0] + (final - first) / 8], 0)
      : around(range, 0.25)),
    out: () => first < final && around([first, final], 1.5),
  };
  const preset = (label, span) => h("button.quiet", {
    onclick: () => show({ last: span }), "aria-pressed": String(!start && Number(last ?? 0) === (span ?? 0)),
  }, label);
  const tools = [
    subject,
    data?.bucketMs && h("span.soft.small",
      `${counted(data.offsets, "offset")} · ${duration(data.bucketMs / 1000)} a bar · UTC · as ${data.readAs}`),
    h(".row.end",
      h(".presets", preset("Last hour", DAY / 24), preset("24 h", DAY), preset("7 d", 7 * DAY), preset("All")),
      button("Zoom out", zoom.out, { off: !data?.start }),
      button("Zoom to selection", zoom.in, { off: !range })),
  ];
  return card("Timeline", tools, loaded({ ...answer, data }, () => h("div", { class: !answer.data && "stale" },
    data.buckets.length
      ? chart(data, state, range, zoom, choice)
      : [empty("No records to draw", "The timeline appears when the topic contains a record with a timestamp."),
        h(".remarks", foldedNotes(data))],
    !data.complete && remarks(data))));
}

/** Notes are folded away only while the bars can be trusted. */
const foldedNotes = ({ notes, complete }) => complete && notes.length > 0 &&
  h("details", h("summary", `${counted(notes.length, "note")} on this timeline`), remarks({ notes, complete }));

/**
 * The matches in each bar, and whether these numbers are exact. They aren't if the server's cells are wider than the
 * bars, after zooming into a long search: then each bar of a cell with matches is only marked.
 */
function countMatches({ cellMs, cells }, first, bucketMs, bars) {
  const counts = Array(bars).fill(0), isExact = bucketMs % cellMs === 0;
  for (const [start, records] of cells) {
    const last = Math.min(bars - 1, Math.floor((start + cellMs - 1 - first) / bucketMs));
    for (let bar = Math.max(0, Math.floor((start - first) / bucketMs)); bar <= last; bar++) counts[bar] += records;
  }
  return { counts, isExact };
}

function chart(data, state, range, zoom, choice) {
  const { buckets, bucketMs, marks, start, end } = data;
  const first = Date.parse(start), final = Date.parse(end), edge = (index) => first + index * bucketMs;
  const x = (time) => Math.max(0, Math.min(100, (100 * (time - first)) / (final - first)));
  const between = (a, b) => `left: ${x(a)}%; width: ${x(b) - x(a)}%`;
  const within = (index) => Math.max(0, Math.min(buckets.length - 1, index));
  // Anchor and cursor are times, since the buckets move on while the timeline is live.
  const indexOf = (time) => within(Math.floor((time - first) / bucketMs));
  const spanned = () =>
    [edge(indexOf(Math.min(state.anchor, state.at))), edge(indexOf(Math.max(state.anchor, state.at)) + 1)];
  const choose = ([from, to]) => ((state.anchor = null), choice.choose(from, to));
  const matches = choice.matches && countMatches(choice.matches, first, bucketMs, buckets.length);
  const matchesIn = (index) => !matches?.counts[index] ? ""
    : ` · ${matches.isExact ? `${count(matches.counts[index])} found` : "matches near this time"}`;
  const point = ({ currentTarget, clientX }) => {
    const { left, width } = currentTarget.getBoundingClientRect();
    state.at = edge(within(Math.floor(((clientX - left) / width) * buckets.length)));
    if (choice.group && state.anchor != null) state.anchor = state.at;
  };
  const onkeydown = changing((event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1, PageUp: -10, PageDown: 10, Home: -Infinity, End: Infinity }[event.key];
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    state.at ??= range?.[0] ?? first;
    if (step) {
      state.anchor = event.shiftKey && !choice.group ? (state.anchor ?? state.at) : null;
      state.at = edge(within(indexOf(state.at) + step));
    } else if (event.key === "Enter") (state.anchor ??= state.at), choose(spanned());
    else if (event.key === "Escape") (state.anchor = null), choice.clear();
    else if (event.key === "+" || event.key === "-") zoom[event.key === "+" ? "in" : "out"]();
    else return;
    event.preventDefault();
  });
  const isDragging = state.anchor != null && !choice.group;
  const selected = isDragging ? spanned() : range, at = state.at == null ? null : indexOf(state.at);
  const most = Math.max(2, ...buckets.map((bucket) => bucket.offsets)), unit = 10 ** Math.floor(Math.log10(most));
  const top = [1, 1.2, 1.6, 2, 2.4, 3, 4, 5, 6, 8, 10].map((step) => step * unit).find((n) => n >= most && n % 2 === 0);
  const said = at != null && (isDragging ? selected.map(clock).join(" to ")
    : `${clock(edge(at))} · ${counted(buckets[at].offsets, "offset")}${matchesIn(at)}`);
  const isDrawn = (mark) =>
    !choice.group || (mark.kind === "group" ? mark.name : (mark.group ?? choice.group)) === choice.group;
  return h(".timeline",
    h(".plot", {
      tabindex: 0, role: "slider", "aria-label": choice.group ? "Time to rewind to" : "Range of time",
      "aria-valuemax": buckets.length - 1, "aria-valuenow": at ?? 0, "aria-valuetext": said, onkeydown,
      onpointerdown: changing((event) => event.button ||
        (event.currentTarget.setPointerCapture(event.pointerId), point(event), (state.anchor = state.at))),
      onpointermove: changing(point),
      onpointerup: changing(() => state.anchor != null && choose(spanned())),
      onkeyup: (event) => event.key === "Shift" && state.anchor != null && choose(spanned()),
      onpointerleave: changing(() => (state.at = state.anchor = null)),
      onblur: changing(() => (state.at = state.anchor = null)),
    },
    [0.5, 1].map((share) => h(".level", { style: `bottom: ${100 * share}%` },
      h("span", (top * share).toLocaleString("en-US", { notation: "compact", maximumFractionDigits: 2 })))),
    selected && x(selected[0]) < x(selected[1]) && h(".selection", { style: between(...selected) }),
    said && [h(".cursor", { style: between(edge(at), edge(at + 1)) }),
      h(".tip", { style: `left: ${x(edge(at))}%; translate: -${x(edge(at))}%` }, said)],
    buckets.map(({ offsets }, index) => h(".bar", {
      class: selected && edge(index + 1) > selected[0] && edge(index) < selected[1] && "chosen",
      style: `height: ${offsets ? `max(2px, ${(100 * offsets) / top}%)` : 0}`,
    }, matches?.counts[index] > 0 && h(".match", {
      style: `height: max(8px, ${matches.isExact ? 100 * Math.min(1, matches.counts[index] / offsets) : 0}%)`,
    })))),
    h(".axis", ticks(first, final).map(([time, label]) =>
      x(time) < 98 && h("span", { style: `left: ${x(time)}%` }, label))),
    h(".lanes", Object.keys(LANES).map((kind) =>
      lanes(kind, marks.filter((mark) => mark.kind === kind && isDrawn(mark)), x, state))),
    h(".hint.row",
      h("span.sentence", { class: !state.mark && "roomy" }, state.mark ?? (choice.group ? REWIND_HINT : HINT)),
      choice.matches?.cells.length > 0 && h("span.legend", "Found by the search"),
      foldedNotes(data)));
}

/** Round times with their labels. The first, and each midnight, has the date. */
function ticks(first, final) {
  const least = (final - first) / Math.max(2, pageWidth() / 130), year = new Date(first).getUTCFullYear();
  const step = 1000 * TICK_SECONDS.find((seconds) => 1000 * seconds >= least), times = [];
  const months = [1, 2, 3, 6].find((months) => months * 31 * DAY >= least) ?? 12 * Math.ceil(least / 365 / DAY);
  const tick = (index) => (step ? (Math.floor(first / step) + index) * step : Date.UTC(year, index * months));
  for (let index = 0; tick(index) < final; index++) if (tick(index) >= first) times.push(tick(index));
  return times.map((time, index) => {
    const [date, hour] = [iso(time).slice(0, 10), iso(time).slice(11, step < 60_000 ? 19 : 16)];
    return [time, time % DAY === 0 ? date : index ? hour : `${date} ${hour}`];
  });
}

/** The marks of one kind, in several rows. One without room for its name shows it when it is pointed at. */
function lanes(kind, marks, x, state) {
  const [title, tone] = LANES[kind], rows = [], perLetter = 650 / (pageWidth() - 170);
  const place = (mark, time) => (mark.outside ? (mark.outside === "before" ? 0 : 100) : x(Date.parse(time)));
  for (const mark of marks.toSorted((a, b) => place(a, a.start) - place(b, b.start))) {
    const left = place(mark, mark.start), right = place(mark, mark.end);
    // The summary comes first, because the end of a long label is cut off.
    const caption = mark.summary ? `${mark.summary} · ${mark.name}` : mark.name;
    const label = { before: `← ${caption}`, after: `${caption} →` }[mark.outside] ?? caption;
    const needs = Math.min(label.length + 3, 80) * perLetter;
    // A name that fits nowhere is cut to the widest of the three places.
    const rooms = { inside: right - left, beside: 100 - right, flipped: left }, sides = Object.keys(rooms);
    const side = sides.find((one) => rooms[one] > needs) ?? sides.reduce((a, b) => (rooms[b] > rooms[a] ? b : a));
    const cut = side !== "inside" && rooms[side] <= needs && `max-width: calc(${rooms[side]}cqw - 9px)`;
    let row = rows.find((row) => row.end <= left - (side === "flipped" ? needs : 0));
    if (!row && rows.length < (kind === "snapshot" ? 1 : MOST_ROWS)) rows.push((row = { marks: [] }));
    if (row) row.end = right + (side === "beside" ? needs : 0);
    const when = mark.outside ? `${mark.outside} this part` : [mark.start, mark.end].map(clock).join(" to ");
    const text = `${mark.name}: ${mark.detail} (${mark.start && mark.start === mark.end ? clock(mark.start) : when})`;
    const [enter, leave] = [text, null].map((said) => changing(() => (state.mark = said)));
    (row ?? rows.at(-1)).marks.push(h(".mark", {
      tabindex: kind === "snapshot" && !row ? -1 : 0, role: "img",
      class: [LOOKS[mark.effect] ?? tone, side, mark.outside && "outside"],
      style: `left: ${left}%; width: ${right - left}%`, "aria-label": text,
      onpointerenter: enter, onfocus: enter, onpointerleave: leave, onblur: leave,
    }, row && h("span", { style: cut }, label)));
  }
  return rows.map((row, index) => h(".lane", { key: kind + index }, !index && h("span.name", title), row.marks));
}
