// A topic's newest records, or a search in it. The address has the search, so that it can be reloaded and passed on.

import { h } from "./dom.js";
import { recordDetail, recordTable } from "./records.js";
import { changing, formInAddress, live, remember, stream } from "./state.js";
import { button, card, checkbox, count, empty, field, input, loaded, meter, note, notes, select } from "./widgets.js";

const FIELDS = ["from", "to", "key", "keyMatch", "header", "text", "where", "readToEnd"];
const KEY_MATCHES = [["", "Key is"], ["prefix", "Key begins with"], ["regex", "Key matches (RE2)"]];
const searchState = () => remember("search", { round: 0 }); // each press of Search begins a round

/** The fields that the address sets, and their search, if there is one. */
export function searchInAddress(place) {
  const { asked } = formInAddress(FIELDS), state = searchState();
  if (state.asked !== JSON.stringify(asked)) Object.assign(state, { asked: JSON.stringify(asked), open: null });
  asked.readToEnd = Boolean(asked.readToEnd);
  const wanted = state.round || FIELDS.some((name) => name !== "keyMatch" && asked[name]);
  return { asked, search: wanted ? stream(`search?round=${state.round}`, { ...place, ...asked }) : null };
}

export function recordsCard(place, search) {
  const state = searchState(), newest = !search && live("newest", place), readAs = (search ?? newest.data)?.readAs;
  const showNewest = (data) => h("div", notes(data.notes), data.records.length
    ? recordTable(data.records.toReversed(), state)
    : empty("No records", "New records appear here as they are written."));
  return card(search ? "Records" : "Newest records", readAs && h("span.end.soft.small", `as ${readAs}`),
    searchForm(state, search),
    search ? results(search, state) : loaded(newest, showNewest),
    state.open && recordDetail(state));
}

/** A field counts as soon as it is left, so a replay never has another selection than the form shows. */
function searchForm(state, search) {
  const { draft, apply } = formInAddress(FIELDS), onchange = () => apply();
  const text = (label, name, placeholder, wide) => field(label, draft, name, { placeholder, wide, onchange });
  const onsubmit = changing((event) => (event.preventDefault(), state.round++, apply()));
  const clear = () => ((state.round = 0), apply(Object.fromEntries(FIELDS.map((name) => [name, ""]))));
  return h("form.padded.stack.tight", { onsubmit },
    h(".fields",
      text("From", "from", "Earliest, 6h, or a time", true),
      text("To", "to", "Latest", true),
      text("Header", "header", "name=value"),
      h(".field",
        select(KEY_MATCHES, draft.keyMatch, (keyMatch) => apply({ keyMatch }), "Comparison of keys"),
        input(draft, "key", { "aria-label": "Key", onchange }))),
    h(".fields",
      text("Value contains", "text", "text"),
      text("Expression (CEL)", "where", "value.amount > 100", true),
      checkbox("Read to end", Boolean(draft.readToEnd), (checked) => apply({ readToEnd: checked ? "true" : "" })),
      button("Clear", clear, { off: !search }),
      h("button", "Search")));
}

function results(search, state) {
  const { progress, records, error, ended, abort } = search, brokeOff = ended && !progress?.ended;
  const share = progress?.offsetsInRange ? progress.offsetsRead / progress.offsetsInRange : progress ? 1 : 0;
  if (search.sorted?.length !== records.length) search.sorted = records.toSorted((a, b) => a.timestamp - b.timestamp);
  return [
    (progress || !ended) && h(".row.progress",
      h("span.small", { role: "status" }, search.summary ?? "Finding the range…"),
      meter(100 * share, brokeOff || progress?.gaps.length ? "warn" : "info", "Range read"),
      !ended && h("button.quiet", { onclick: () => abort.abort() }, "Stop")),
    brokeOff && (abort.signal.aborted
      ? note("warn", "You stopped the search, and the range may have more matches.")
      : note("bad", error?.message ?? "The search broke off: search again.")),
    progress?.gaps.map((text) => note("warn", text)),
    notes(search.notes),
    progress?.ended && search.times && note("plain", search.times),
    records.length
      ? recordTable(search.sorted, state)
      : progress?.ended && empty("No record found",
        progress.complete ? "Widen the range, or leave out a condition." : "The search is incomplete, as said above."),
    progress?.matches > records.length &&
      note("plain", `Shown: ${count(records.length)}, as they were found partition by partition. A replay takes all.`),
  ];
}
