// A Rewind of a group: where it goes, and what its plan amounts to.

import { h } from "./dom.js";
import { planner, plannerOutcome, suggestName } from "./planner.js";
import { planTable } from "./replays.js";
import { remember } from "./state.js";
import { card, checkbox, count, counted, facts, field, iso, note, select } from "./widgets.js";

const INVITATION = "Choose the time from which the group should read again: click it on the timeline, or type it.";
const rewindForm = (group) =>
  remember("rewind", { name: suggestName(`${group.slice(0, 33)}-rewind`), to: "", topic: "", onlyBack: true });

/** What the timeline of a group's page chooses: the one time to which the group moves. */
export function rewindChoice(group) {
  const form = rewindForm(group);
  return { group, from: form.to, choose: (time) => (form.to = iso(time)), clear: () => (form.to = "") };
}

export function rewindCard(scope, group, { object, topics, cluster }) {
  // A group that has a ConsumerGroup can be moved only from that object's namespace.
  const form = rewindForm(group), namespace = object?.namespace ?? scope.namespace;
  const steps = planner("rewind/", { cluster, namespace, group, ...form }), planned = steps.plan.data?.rewind;
  const skipped = planned?.skipped ?? planned?.forward ?? 0;
  const caveat = planned && [
    planned.moved === 0 && note("warn", "With the group's current offsets, this Rewind would change nothing.",
      form.onlyBack && ' To skip records, clear "Only move back", and press Plan again.'),
    !form.topic && topics.length > 1 && note("warn",
      `This Rewind applies to all of the group's ${count(topics.length)} topics, not only to the one in the timeline.`,
      ' To move the group in one topic, choose it under "Topics".'),
    note("plain", "The Rewind is planned again when it starts, after the group's consumers have stopped."),
    skipped > 0 && checkbox(`Skip up to ${counted(skipped, "unread record")}`, steps.agreed,
      (agreed) => (steps.agreed = agreed)),
  ];
  return card("Rewind", null, h(".padded.stack.tight",
    h("form.stack.tight", { onsubmit: steps.onsubmit },
      h(".fields", field("To", form, "to", { required: true, placeholder: "A time, 6h, Earliest, or -1000" })),
      (topics.length > 1 || form.topic) && h(".fields", h("label.field", "Topics",
        select([["", "All of the group's topics"], ...topics.map((name) => [name])], form.topic,
          (one) => (form.topic = one)))),
      h(".fields", field("Name", form, "name", { required: true })),
      h(".row", checkbox("Only move back", form.onlyBack, (onlyBack) => (form.onlyBack = onlyBack)),
        h("button.end", { class: !planned && "primary" }, "Plan"))),
    !form.to && note("plain", INVITATION),
    namespace !== scope.namespace &&
      note("plain", `The ReplayJob is created in namespace ${namespace}, which has the group's ConsumerGroup.`),
    plannerOutcome(steps, "Start Rewind", { figures, caveat, off: skipped > 0 && !steps.agreed })));
}

const figures = (planned) => [
  h(".figures", facts({
    "Positions moved": count(planned.rewind.moved), "Offsets back": count(planned.rewind.backward),
    "Offsets ahead": count(planned.rewind.forward),
  })),
  planned.rewind.positions.length > 0 && h(".inset", planTable(planned, true)),
];
