// A topic's newest records, or a search in it. The address has the search, so that it can be reloaded and passed on.

import { h } from "./dom.js";
import { recordDetail, recordTable } from "./records.js";
import { changing, formInAddress, live, remember, route, setQuery, stream } from "./state.js";
import { button, card, checkbox, count, empty, failure, field, input, iso, linkPositions, loaded, meter, note, notes,
  select, sentence, visible } from "./widgets.js";

const CONDITIONS = ["key", "header", "text", "where"];
const SEARCHING = ["from", "to", ...CONDITIONS, "readToEnd", "unevaluated"]; // each of these begins a search
const FIELDS = ["partition", "keyMatch", ...SEARCHING];
const KEY_MATCHES = [["", "Key is"], ["prefix", "Key begins with"], ["regex", "Key matches (RE2)"]];
const BY_TIMESTAMP = "These records have the newest timestamps. " +
  "To see a record that was just written with an old timestamp, choose its partition.";
const searchState = () => remember("search", { round: 0 }); // each press of Search begins a round

/** The fields that the address sets, and their search, if there is one. */
export function searchInAddress(place) {
  const { asked } = formInAddress(FIELDS), state = searchState();
  if (state.asked !== JSON.stringify(asked)) Object.assign(state, { asked: JSON.stringify(asked), open: null });
  const wanted = state.round || SEARCHING.some((name) => asked[name]);
  asked.readToEnd = asked.readToEnd !== "false";
  return { asked, search: wanted ? stream(`search?round=${state.round}`, { ...place, ...asked }) : null };
}

/** What the timeline of a topic's page chooses: the range of the search. With a condition, its matches are marked. */
export const searchChoice = (asked, search) => ({
  from: asked.from && (search?.range?.from ?? asked.from),
  to: asked.to && (search?.range?.to ?? asked.to),
  matches: CONDITIONS.some((name) => asked[name]) ? search?.matchTimes : null,
  choose: (from, to) => setQuery({ from: iso(from), to: iso(to) }, true),
  clear: () => setQuery({ from: null, to: null }),
});

/** `partitions` is the number that the topic has, if it is known. */
export function recordsCard(place, { asked, search }, partitions) {
  const state = searchState();
  const newest = !search && live("newest", { ...place, partition: asked.partition });
  const readAs = (search ?? newest.data)?.readAs;
  const isMerged = !asked.partition && partitions !== 1;
  const showNewest = (data) => h("div", notes(data.notes), data.records.length
    ? [recordTable(place, data.records.toReversed(), state), isMerged && note("plain", BY_TIMESTAMP)]
    : empty("No records", "New records appear here as they are written."));
  const goToReplay = () => document.querySelector("input[list=targets]").focus();
  const tools = h(".row.end",
    readAs && h("span.soft.small", `as ${readAs}`),
    search && button("Copy to a topic…", goToReplay, { class: "slim" }));
  return card(search ? "Records" : "Newest records", tools,
    searchForm(state, search, partitions),
    search ? results(place, search, state) : loaded(newest, showNewest),
    state.open && recordDetail(place, state.open, () => (state.open = null)));
}

/** A field counts as soon as it is left, so a replay never has another selection than the form shows. */
function searchForm(state, search, partitions) {
  const { draft, apply: applyAll } = formInAddress(FIELDS), onchange = () => apply();
  const apply = (change) => applyAll({ unevaluated: draft.where && draft.unevaluated, ...change });
  const text = (label, name, placeholder, wide) => field(label, draft, name, { placeholder, wide, onchange });
  const onsubmit = changing((event) => (event.preventDefault(), state.round++, apply()));
  const clear = () => ((state.round = 0), apply(Object.fromEntries(FIELDS.map((name) => [name, ""]))));
  return h("form.search.fields", { onsubmit },
    h("label.field.tiny", "Partition",
      select(partitionOptions(partitions, draft.partition, search), draft.partition,
        (partition) => apply({ partition }), "Partition")),
    text("From", "from", "6h, UTC time, offset, 2:68", true),
    text("To", "to", "Latest", true),
    text("Header", "header", "name=value"),
    h(".field",
      select(KEY_MATCHES, draft.keyMatch, (keyMatch) => apply({ keyMatch }), "Comparison of keys"),
      input(draft, "key", { "aria-label": "Key", onchange })),
    text("Value contains", "text", "text"),
    text("Expression (CEL)", "where", "value.amount > 100", true),
    checkbox("Read to end", draft.readToEnd !== "false", (checked) => apply({ readToEnd: checked ? "" : "false" })),
    button("Clear", clear, { off: !search }),
    h("button", "Search"));
}

/** A position in From or To chooses its partition, so the menu mustn't say "All" then. */
function partitionOptions(partitions, chosen, search) {
  const numbers = Array.from({ length: partitions ?? 0 }, (_, number) => String(number));
  const read = search?.range?.partitions ?? [];
  const isChosenByPosition = !chosen && read.length === 1 && partitions > 1;
  const others = [...new Set([...numbers, chosen])].filter(Boolean);
  return [["", isChosenByPosition ? `Only ${read[0].partition}` : "All"], ...others.map((number) => [number])];
}

/** One partition is shown in the order of its offsets, in which its records arrive. Several are merged by time. */
const inReadingOrder = ({ records, range }) =>
  (range?.partitions.length === 1 ? [...records] : records.toSorted((a, b) => a.timestamp - b.timestamp));

/** Buttons that list the records for which the expression has no result, in place of the matches, and go back. */
function unevaluatedChoice(causes) {
  const { unevaluated } = route.query;
  const show = (label, cause) => button(label, () => setQuery({ unevaluated: cause }, true), { class: "slim" });
  if (unevaluated) {
    return h(".row.entry.small", show("Show the matches", null),
      `These are the records for which the expression can't be evaluated (${unevaluated}).`);
  }
  return Object.keys(causes).length > 0 && h(".row.entry.small", "List the records that can't be evaluated:",
    Object.entries(causes).map(([cause, records]) => show(`${cause} (${count(records)})`, cause)));
}

function results(place, search, state) {
  const { topic } = place;
  const { progress, records, error, ended, abort } = search, brokeOff = ended && !progress?.ended;
  const share = progress?.offsetsInRange ? progress.offsetsRead / progress.offsetsInRange : progress ? 1 : 0;
  const foundNothing = progress?.ended && !records.length;
  if (search.sorted?.length !== records.length) search.sorted = inReadingOrder(search);
  return [
    (progress || !ended) && h(".row.progress",
      h("span.small", { role: "status" }, sentence(search.summary ?? "finding the range…")),
      meter(100 * share, brokeOff || progress?.gaps.length ? "warn" : "info", "Range read"),
      !ended && h("button.quiet", { onclick: () => abort.abort() }, "Stop")),
    brokeOff && (abort.signal.aborted
      ? note("warn", "You stopped the search, so the range may contain more matches.")
      : failure(error ?? { message: "the search was interrupted: search again" })),
    notes(progress?.gaps, "warn", { topic }),
    unevaluatedChoice(progress?.unjudgedCauses ?? {}),
    !foundNothing && notes(search.notes, "plain", { topic }),
    progress?.ended && search.times && notes([search.times]),
    records.length > 0 && recordTable(place, search.sorted, state),
    foundNothing && h(".empty", h("h2", "No record found"),
      search.notes.map((text) => h("p", linkPositions(visible(sentence(text)), { topic }))),
      !progress.complete ? h("p", "The search is incomplete, so the range may still contain matching records.")
        : !search.notes.length && h("p", "Widen the range, or leave out a condition.")),
    progress?.matches > records.length && note("plain",
      `The table shows the first ${count(records.length)} that were found, partition by partition.`,
      search.replay && " A replay takes all."),
  ];
}
