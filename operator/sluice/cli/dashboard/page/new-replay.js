// The replay of a search: its target, and what its plan amounts to.

import { h } from "./dom.js";
import { planner, plannerOutcome, suggestName } from "./planner.js";
import { live, remember } from "./state.js";
import { liveDeadLetterGroups } from "./waiting.js";
import { bytes, card, count, counted, facts, field, note, pill, select } from "./widgets.js";

const ORDERINGS = [
  ["Refuse", "Refuse the replay"], ["AcceptReordering", "Accept reordering: old values after new"],
  ["SkipSuperseded", "Skip superseded records"],
];
const PARTITIONINGS = [["Preserve", "Keep their numbers"], ["ByKey", "By key"]];
const INVITATION =
  "First select a range on the timeline, or run a search. You can then copy the matches to a topic exactly once.";
const ONLY_MATCHES = "A replay copies the records that a search matches. To plan a replay, show the matches first.";
const GROWS =
  "Records that are written before the replay starts are copied too, if they match the range and the selection.";
const STILL_WAITING =
  "Dead letters that you copy here continue to wait, so the next Redrive sends them too. To send only some of them " +
  "back, run kubectl sluice topic search with the same filters, which prints the command for their Redrive.";

/** The form is always there: leaving a field of the search for one of these begins or ends a search. */
export function replayCard(scope, topic, asked, search) {
  const form = remember("replay", {
    name: suggestName(topic), target: "", ordering: "Refuse", partitioning: "Preserve",
  });
  const progress = search?.replay && search.progress;
  const hasNoRecords = !search || asked.unevaluated || (search.ended && !progress);
  const request = { ...scope, topic, ...asked, ...search?.replay, ...form, target: form.target.trim() };
  const steps = planner("", request, { ready: Boolean(progress) });
  if (hasNoRecords) steps.submitted = false;
  const amount = progress && (progress.complete ? pill("info", counted(progress.matches, "record"))
    : pill("warn", progress.matches ? `at least ${counted(progress.matches, "record")}` : "none found so far"));
  const topics = search ? (live("topics", scope, 60).data?.topics ?? []) : [];
  const fitting = topics.filter((one) => !one.internal && one.name.includes(form.target)).slice(0, 30);
  const hint = hasNoRecords && h("span.soft.small", asked.unevaluated ? ONLY_MATCHES : INVITATION);
  const isDeadLetterTopic = liveDeadLetterGroups({ ...scope, topic }).length > 0;
  return card("Replay", [amount, hint], h(".padded.stack.tight",
    isDeadLetterTopic && note("warn", STILL_WAITING),
    h("form.fields", { onsubmit: steps.onsubmit },
      field("Target topic", form, "target", { required: true, list: "targets", wide: true }),
      field("Name", form, "name", { required: true, wide: true }),
      h("datalist", { id: "targets" }, fitting.map(({ name }) => h("option", { value: name }))),
      h("label.field", "Partitions", select(PARTITIONINGS, form.partitioning, (one) => (form.partitioning = one))),
      h("label.field.wide", "If the target is compacted or in use",
        select(ORDERINGS, form.ordering, (ordering) => (form.ordering = ordering))),
      h("button", { class: !steps.plan.data && "primary", "aria-disabled": hasNoRecords ? "true" : null }, "Plan")),
    plannerOutcome(steps, "Start replay", { figures, caveat: search?.range?.grows && note("plain", GROWS) })));
}

const figures = ({ plan, estimate }) => facts({
  Offsets: count(plan.offsets), Partitions: count(plan.partitions.length),
  "Records, about": estimate && count(estimate.records), "Size, about": estimate && bytes(estimate.bytes),
});
