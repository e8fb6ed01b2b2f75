// Replays: their list, and one replay with its progress, its plan and its approval.

import { h } from "./dom.js";
import { planFacts, planTable, planWarnings } from "./plan.js";
import { address, changing, live, refresh, remember, send } from "./state.js";
import { objectAddress } from "./trouble.js";
import { ago, button, card, clock, copyButton, count, crumbs, empty, facts, failure, filtered, linkPositions,
  loaded, meter, note, notes, pill, sentence, table, visible, visibleLines } from "./widgets.js";

const TONES = { Completed: "good", AlreadyCompleted: "good", Running: "info", AwaitingApproval: "warn",
  Suspended: "warn", UndoWaiting: "warn", Failed: "bad", Refused: "bad", Rejected: "bad" };
const toneOf = (replay) => TONES[replay.phase] ?? "plain";
const phaseOf = (replay) => pill(toneOf(replay), replay.phase);
export const awaitsApproval = (replay) => replay.phase === "AwaitingApproval";
export const replayAddress = (replay) => address(["replays", replay.namespace, replay.name]);
export const liveReplays = ({ namespace }) => live("replays", { namespace });

export function replaysView(scope) {
  const answer = liveReplays(scope);
  const whose = answer.data && (answer.data.everywhere ? "All namespaces" : `Namespace ${scope.namespace}`);
  return [h(".row", h("h1", "Replays"), h("span.end.soft", whose)), loaded(answer, (data) => {
    const all = data.replays.toSorted((a, b) => awaitsApproval(b) - awaitsApproval(a));
    const [tools, rows] =
      filtered("Filter replays", all, (one) => `${one.namespace}/${one.name} ${one.what} ${one.phase}`);
    return [notes(data.notes), card("ReplayJobs", tools, rows.length ? replayTable(rows) : all.length
      ? empty("No replay matches", "The filter searches names, topics and phases.")
      : empty("No replays yet", "Open a ", h("a", { href: address(["topics"]) }, "topic"),
        ", and drag over its timeline."))];
  })];
}

const GENERATED_NAME = /^(.+)(-\d{8}-\d{6}(?:-\w+)?)$/;

function nameLink(replay) {
  const [, stem, time] = replay.name.match(GENERATED_NAME) ?? [];
  const props = { href: replayAddress(replay), title: replay.name, "aria-label": replay.name };
  return time ? h("a.open.halved", props, h("span", stem), h("span", time)) : h("a.open", props, replay.name);
}

/** A dismissal reads no records, so it only knows its number of offsets. */
const recordCount = ({ mode, records }) => `${mode === "Dismiss" && records ? "at most " : ""}${count(records)}`;

export const replayTable = (rows) => table("Replays", [
  { title: "Name", width: "minmax(200px, 3fr)", narrow: "minmax(0, 1fr)", sort: (one) => one.name,
    cell: nameLink },
  { title: "Namespace", width: "minmax(90px, 1fr)", cell: (one) => one.namespace, sort: (one) => one.namespace },
  { title: "Mode", width: "110px", cell: (one) => one.mode },
  { title: "What", width: "minmax(160px, 3fr)", cell: (one) => one.what },
  { title: "Phase", width: "140px", narrow: "138px", cell: phaseOf, sort: (one) => one.phase },
  { title: "Progress", width: "130px",
    cell: (one) => one.percent != null && meter(one.percent, toneOf(one), "Progress") },
  { title: "Records", width: "100px", number: true, cell: recordCount },
  { title: "Created", width: "90px", number: true, cell: (one) => ago(one.createdAt), sort: (one) => one.createdAt },
], rows, (one) => `${one.namespace}/${one.name}`);

const planFields = ({ plan, rewind }) => h("details", h("summary", "All fields of the plan"),
  h("pre", { tabindex: 0 }, JSON.stringify(rewind ?? plan, (_, value) => value ?? undefined, 2)));

export const replayView = (namespace, name) => [
  h(".row", crumbs("Replays", ["replays"], name),
    h("a.end.small", { href: objectAddress({ kind: "ReplayJob", namespace, name }) }, "Events and advice")),
  loaded(live("replay", { namespace, name }, 1), replayCards),
];

function replayCards(replay) {
  const { namespace, name, uid, planHash, percent, progress, message, manifest, source } = replay;
  const outcome = remember("act", {});
  const act = (act) => send(outcome, "act", { namespace, name, uid, act, plan: planHash ?? "" }).then(refresh);
  const state = h(".padded.stack",
    facts({
      [replay.mode]: replay.what, Namespace: namespace, Records: replay.records && recordCount(replay),
      "Requested by": replay.requestedBy, "Approved by": replay.approvedBy.join(", ") || null,
    }),
    percent != null && h(".row", meter(percent, toneOf(replay), "Progress"), `${percent}%`),
    h("div.soft", { role: "status" },
      [progress, !progress.includes(message) && message].map((text) =>
        text && h("p", linkPositions(visible(sentence(text)), source)))),
    failure(outcome.error));
  const plan = [
    h(".padded.stack.tight", planWarnings(replay), planFacts(replay),
      !planHash && h("p.soft", replay.over ? "There is no plan." : "There is no plan yet.")),
    planTable(replay),
    planHash && h(".padded.stack.tight.footer",
      planFields(replay),
      awaitsApproval(replay) && approval(replay, act, outcome)),
  ];
  const made = planHash && h("span.end.soft.small", `Made ${clock((replay.rewind ?? replay.plan).plannedAt)} UTC`);
  return [
    card("State", [phaseOf(replay), controls(replay, act)], state),
    replay.problems.length > 0 && problemsCard(replay),
    h(".split",
      card("Plan", [h("code.soft", planHash), made], plan),
      card("Manifest", h(".end", copyButton("Copy manifest", manifest)),
        h(".padded", h("pre.yaml", { tabindex: 0 }, visibleLines(manifest))))),
  ];
}

/** The records for which the expression has no result, or compares different types. In an incident they matter most. */
const problemsCard = ({ problems, listing, source }) => card("Problems of the expression", null,
  problems.map(({ cause, text, example }) => h(".finding.entry", { key: cause },
    h("b", sentence(text)),
    h("p.small.soft", linkPositions(visible(sentence(`the first is at ${example}`)), source)))),
  listing.length > 0 && h(".finding.entry", listing.map((line) =>
    (line.startsWith(" ") ? h("pre", { tabindex: 0 }, visibleLines(line.trim())) : h("p.small", sentence(line))))));

function controls(replay, act) {
  const state = remember("controls", {}), suspended = replay.phase === "Suspended";
  if (replay.over && !replay.undoable) return null;
  const copiesRecords = /^(Copy|Redrive)/.test(replay.mode);
  const undoes = replay.phase === "UndoWaiting";
  const [verb, label, question] = replay.over
    ? ["undo", "Undo…", "Move the group back to where it was? Its consumers have to stop."]
    : ["cancel", "Cancel…",
      undoes ? "Cancel the undo?" : `Cancel permanently?${copiesRecords ? " Copied records stay." : ""}`];
  const isAsking = state.asking === verb;
  // The button that asks becomes "No", so the focus stays on it, and a double click confirms nothing.
  return h(".row.end", isAsking && question,
    isAsking && button(`Yes, ${verb} it`, () => ((state.asking = null), act(verb))),
    !isAsking && !replay.over && !undoes &&
      button(suspended ? "Resume" : "Suspend", () => act(suspended ? "resume" : "suspend")),
    button(isAsking ? "No" : label, () => (state.asking = isAsking ? null : verb)));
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
      outcome.data?.act === "approve" ? "Your approval is recorded." : "Your approval applies only to this plan."));
}
