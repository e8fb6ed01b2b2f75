// Replays: their list, and one replay with its progress, its plan and its approval.

import { h } from "./dom.js";
import { address, changing, live, refresh, remember, send } from "./state.js";
import { ago, card, copyButton, count, empty, facts, filtered, loaded, meter, note, notes, pill,
  table, visibleLines } from "./widgets.js";

const TONES = { Completed: "good", AlreadyCompleted: "good", Running: "info", AwaitingApproval: "warn",
  Suspended: "warn", Failed: "bad", Rejected: "bad" };
const toneOf = (replay) => TONES[replay.phase] ?? "plain";
const phaseOf = (replay) => pill(toneOf(replay), replay.phase);
export const awaitsApproval = (replay) => replay.phase === "AwaitingApproval";
export const replayAddress = (replay) => address(["replays", replay.namespace, replay.name]);
export const liveReplays = ({ namespace }) => live("replays", { namespace });

export function replaysView(scope) {
  return [h("h1", "Replays"), loaded(liveReplays(scope), (data) => {
    const all = data.replays.toSorted((a, b) => awaitsApproval(b) - awaitsApproval(a));
    const [tools, rows] =
      filtered("Filter replays", all, (one) => `${one.namespace}/${one.name} ${one.what} ${one.phase}`);
    return [notes(data.notes), card("ReplayJobs", tools, rows.length ? replayTable(rows) : all.length
      ? empty("No replay matches", "The filter looks at names, topics and phases.")
      : empty("No replays yet", "Open a ", h("a", { href: address(["topics"]) }, "topic"),
        ", and drag over its timeline."))];
  })];
}

export const replayTable = (rows) => table("Replays", [
  { title: "Name", width: "minmax(160px, 2fr)", sort: (one) => one.name,
    cell: (one) => h("a.open", { href: replayAddress(one) }, one.name) },
  { title: "Namespace", width: "minmax(90px, 1fr)", cell: (one) => one.namespace, sort: (one) => one.namespace },
  { title: "Mode", width: "110px", cell: (one) => one.mode },
  { title: "What", width: "minmax(160px, 3fr)", cell: (one) => one.what },
  { title: "Phase", width: "140px", cell: phaseOf, sort: (one) => one.phase },
  { title: "Progress", width: "130px",
    cell: (one) => one.percent != null && meter(one.percent, toneOf(one), "Progress") },
  { title: "Records", width: "100px", number: true, cell: (one) => count(one.records) },
  { title: "Created", width: "90px", number: true, cell: (one) => ago(one.createdAt), sort: (one) => one.createdAt },
], rows, (one) => `${one.namespace}/${one.name}`);

/** A plan in the sentences of `replay plan`. Warnings are never folded away. */
export function planLines({ lines, planHash }, folded) {
  const warns = (line) => /^(warning|the replay would fail):/.test(line);
  const list = h("ul.lines.sentences", lines.filter((line) => !warns(line)).map((line) => h("li", line)));
  return [folded ? h("details", h("summary", `Plan ${planHash} in full`), list) : list,
    lines.filter(warns).map((line) => note("warn", line))];
}

/** The hash covers more than the sentences say, such as topics' ids and each partition's own times. */
const planFields = ({ plan, rewind }) => h("details", h("summary", "All fields of the plan"),
  h("pre", { tabindex: 0 }, JSON.stringify(rewind ?? plan, (_, value) => value ?? undefined, 2)));

function planTable({ plan, rewind }) {
  const number = (title, value) =>
    ({ title, width: "minmax(80px, 1fr)", number: true, cell: (row) => count(value(row)) });
  const rows = rewind?.positions ?? plan.partitions;
  const span = (from, to) => (from == null ? null : BigInt(to) - BigInt(from));
  return table("Partitions", [
    rows[0]?.topic && { title: "Topic", width: "minmax(120px, 2fr)", cell: (row) => row.topic },
    number("Partition", (row) => row.partition),
    number("From offset", (row) => row.start ?? row.from),
    number("To offset", (row) => row.end ?? row.to),
    number("Offsets", (row) => span(row.start ?? row.from, row.end ?? row.to)),
  ].filter(Boolean), rows, (row) => `${row.topic}/${row.partition}`);
}

export const replayView = (namespace, name) => [
  h("h1", h("a.soft", { href: address(["replays"]) }, "Replays"), h("span.soft", " / "), name),
  loaded(live("replay", { namespace, name }, 1), replayCards),
];

function replayCards(replay) {
  const { namespace, name, uid, planHash, percent, progress, message, manifest } = replay;
  const outcome = remember("act", {});
  const act = (act) => send(outcome, "act", { namespace, name, uid, act, plan: planHash ?? "" }).then(refresh);
  const state = h(".padded.stack",
    facts({
      [replay.mode]: replay.what, Namespace: namespace, Records: replay.records && count(replay.records),
      "Requested by": replay.requestedBy, "Approved by": replay.approvedBy.join(", ") || null,
    }),
    percent != null && h(".row", meter(percent, toneOf(replay), "Progress"), `${percent} %`),
    h("p.soft", { role: "status" }, [progress, !replay.over && message].filter(Boolean).join(" · ")),
    outcome.error && note("bad", outcome.error.message));
  const plan = !planHash ? empty("No plan", message) : [
    h(".padded.stack.tight", planLines(replay), planFields(replay),
      awaitsApproval(replay) && approval(replay, act, outcome)),
    planTable(replay),
  ];
  return [
    card("State", [phaseOf(replay), !replay.over && controls(replay, act)], state),
    h(".split",
      card("Plan", h("code.soft", planHash), plan),
      card("Manifest", h(".end", copyButton("Copy manifest", manifest)),
        h(".padded", h("pre.yaml", { tabindex: 0 }, visibleLines(manifest))))),
  ];
}

function controls(replay, act) {
  const state = remember("controls", {});
  const button = (label, onclick) => h("button", { onclick: changing(onclick) }, label);
  if (state.asking) {
    return h(".row.end", "Cancel for good? Copied records stay.",
      button("Yes, cancel it", () => ((state.asking = false), act("cancel"))),
      button("No", () => (state.asking = false)));
  }
  const suspended = replay.phase === "Suspended";
  return h(".row.end", button(suspended ? "Resume" : "Suspend", () => act(suspended ? "resume" : "suspend")),
    button("Cancel…", () => (state.asking = true)));
}

/** The button is for the plan that the person has read: one that changes under their eyes has to be taken up first. */
function approval(replay, act, outcome) {
  const now = `${replay.uid} ${replay.planHash}`, read = remember("plan that was read", { plan: now });
  if (read.plan !== now) {
    return [note("warn", "The plan has changed since you opened it. Read it again before you approve it."),
      h("div", { key: "changed" }, h("button", { onclick: changing(() => ((read.plan = now), (outcome.data = null))) },
        "I have read the new plan"))];
  }
  const onclick = () => act("approve");
  return h(".row",
    h("button.primary", { onclick, "aria-disabled": outcome.busy && "true" }, `Approve plan ${replay.planHash}`),
    h("span.soft.small",
      outcome.data?.act === "approve" ? "Your approval is recorded." : "An approval holds for this plan alone."));
}
