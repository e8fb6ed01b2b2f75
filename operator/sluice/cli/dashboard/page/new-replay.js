// The replay of a search: its target, its plan, its manifest, and its start.

import { h } from "./dom.js";
import { planLines, replayAddress } from "./replays.js";
import { live, remember, send } from "./state.js";
import { bytes, card, copyButton, count, counted, empty, facts, field, note, notes, pill, select,
  visibleLines } from "./widgets.js";

const ORDERINGS = [
  ["Refuse", "Refuse the replay"], ["AcceptReordering", "Accept old values after new"],
  ["SkipSuperseded", "Skip superseded records"],
];
const PARTITIONINGS = [["Preserve", "Keep their numbers"], ["ByKey", "By key"]];
const INVITATION = "Drag over the timeline, or search. What you find can be copied to a topic, exactly once.";
const GROWS = "Records that are written before the replay starts are copied too, if they fit range and selection.";

function suggestName(topic) {
  const minute = new Date().toISOString().slice(0, 16).replace(/[-:]/g, "");
  return `${topic.slice(0, 36)}-${minute.replace("T", "-")}`.toLowerCase().match(/[a-z0-9]+/g).join("-");
}

export function replayCard(scope, topic, asked, search) {
  if (!search?.progress) return card("Replay", null, empty("Choose the records first", INVITATION));
  const form = remember("replay", {
    name: suggestName(topic), target: "", ordering: "Refuse", partitioning: "Preserve",
  });
  const request = { ...scope, topic, ...asked, ...search.replay, ...form, target: form.target.trim() };
  const state = remember("plan", {});
  if (state.request !== JSON.stringify(request)) { // after any change, the plan has to be made again
    Object.assign(state, { request: JSON.stringify(request), manifest: {}, plan: {}, start: {} });
  }
  const { manifest, plan, start } = state, { matches, complete } = search.progress;
  const onsubmit = async (event) => {
    event.preventDefault();
    await send(manifest, "manifest", request);
    if (manifest.data) await send(plan, "plan", request);
  };
  const onclick = async () => {
    await send(start, "start", { ...request, ...manifest.data });
    if (start.data) location.hash = replayAddress(start.data);
  };
  const amount = pill(complete ? "info" : "warn", `${complete ? "" : "at least "}${counted(matches, "record")}`);
  return card("Replay", amount, h(".padded.stack.tight",
    h("form.stack.tight", { onsubmit }, targetFields(scope, form, plan)),
    plan.busy && h("p.loading.soft", { role: "status" }, "The operator is planning a dry run…"),
    [manifest, plan, start].map(({ error }) => error && note("bad", error.message)),
    plan.data && [planFacts(plan.data), planLines(plan.data, true), notes(plan.data.notes)],
    manifest.data && [
      search.range.grows && note("plain", GROWS),
      h(".row",
        plan.data && h("button.primary", { onclick, "aria-disabled": start.busy && "true" }, "Start replay"),
        copyButton("Copy manifest", manifest.data.manifest)),
      h("pre.manifest", { tabindex: 0, role: "region", "aria-label": "Manifest" },
        visibleLines(manifest.data.manifest)),
    ]));
}

function targetFields(scope, form, plan) {
  const topics = live("topics", scope, 60).data?.topics ?? [];
  const fitting = topics.filter((one) => !one.internal && one.name.includes(form.target)).slice(0, 30);
  return [
    h(".fields",
      field("Target topic", form, "target", { required: true, list: "targets" }),
      field("Name", form, "name", { required: true })),
    h("datalist", { id: "targets" }, fitting.map(({ name }) => h("option", { value: name }))),
    h(".fields",
      h("label.field", "Partitions", select(PARTITIONINGS, form.partitioning, (one) => (form.partitioning = one)))),
    h(".fields",
      h("label.field", "If the target is compacted or in use",
        select(ORDERINGS, form.ordering, (ordering) => (form.ordering = ordering))),
      h("button", { class: !plan.data && "primary" }, "Plan")),
  ];
}

const planFacts = ({ plan, estimate }) => h(".figures", facts({
  Offsets: count(plan.offsets), Partitions: count(plan.partitions.length),
  "Records, about": estimate && count(estimate.records), "Size, about": estimate && bytes(estimate.bytes),
}));
