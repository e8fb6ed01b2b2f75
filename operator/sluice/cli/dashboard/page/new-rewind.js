// A Rewind of a group: where it goes, and what its plan amounts to.

import { h } from "./dom.js";
import { planTable } from "./plan.js";
import { planner, plannerOutcome, suggestName } from "./planner.js";
import { live, remember } from "./state.js";
import { card, checkbox, count, facts, field, iso, note, select } from "./widgets.js";

const INVITATION = "Choose the time from which the group should read again: click it on the timeline, or type it.";
const rewindForm = (group) => remember("rewind", {
  name: suggestName(`${group.slice(0, 33)}-rewind`), to: "", topic: "", partition: "", onlyBack: false,
  onlyForward: false,
});
const skipState = () => remember("skip", { wantsPlan: false, awaitsPlan: false });
const scrollToRewind = () => document.querySelector('[aria-label="Rewind"]')?.scrollIntoView({ block: "start" });

/** What the timeline of a group's page chooses: the one time to which the group moves. */
export function rewindChoice(group) {
  const form = rewindForm(group);
  return { group, from: form.to, choose: (time) => (form.to = iso(time)), clear: () => (form.to = "") };
}

/** Fill in the form to skip one record, and plan it. The offset is absolute, so a second start skips nothing more. */
export function planSkip(group, { topic, partition, offset }) {
  Object.assign(rewindForm(group), {
    name: suggestName(`${group.slice(0, 33)}-skip`),
    to: `offset:${BigInt(offset) + 1n}`,
    topic,
    partition: String(partition),
    onlyBack: false,
    onlyForward: true,
  });
  Object.assign(skipState(), { wantsPlan: true, awaitsPlan: true });
  scrollToRewind();
}

/** The form's planner. The plan of a skip makes the page longer, so it is scrolled into view when it arrives. */
function rewindPlanner(request) {
  const skip = skipState();
  const steps = planner("rewind/", request, { submit: skip.wantsPlan });
  skip.wantsPlan = false;
  if (skip.awaitsPlan && (steps.plan.data || steps.plan.error)) {
    skip.awaitsPlan = false;
    requestAnimationFrame(scrollToRewind);
  }
  return steps;
}

/** The menus for one topic, and for one of its partitions. A group with a single topic needs only the second. */
function placeChoosers(form, topics, scope) {
  const topic = form.topic || (topics.length === 1 ? topics[0] : "");
  const details = topic && live("topic", { ...scope, topic }, 60).data;
  const numbers = Array.from({ length: details?.topic?.partitions ?? 0 }, (_, number) => String(number));
  const partitions = [...new Set([...numbers, form.partition])].filter(Boolean);
  const chooseTopic = (chosen) => Object.assign(form, { topic: chosen, partition: "" });
  const choosePartition = (partition) => Object.assign(form, { topic, partition });
  const options = (all, names) => [["", all], ...names.map((name) => [name])];
  return [
    (topics.length > 1 || form.topic) && h("label.field.wide", "Topics",
      select(options("All of the group's topics", topics), form.topic, chooseTopic, "Topics")),
    topic && h("label.field.tiny", "Partition",
      select(options("All", partitions), form.partition, choosePartition, "Partition")),
  ];
}

export function rewindCard(scope, group, { object, topics, cluster }) {
  // A group that has a ConsumerGroup can be moved only from that object's namespace.
  const namespace = object?.namespace ?? scope.namespace;
  const form = rewindForm(group);
  const isPositionInOnlyTopic = topics.length === 1 && /^\s*\d+:\d+\s*$/.test(form.to);
  const topic = isPositionInOnlyTopic ? topics[0] : form.topic;
  const steps = rewindPlanner({ cluster, namespace, group, ...form, topic });
  const planned = steps.plan.data?.rewind;
  const skips = steps.plan.data?.skips;
  const caveat = planned && !steps.plan.data.refusal && [
    planned.moved === 0 && note("warn", "With the group's current offsets, this Rewind would change nothing.",
      form.onlyBack && ' To skip records, select "Only move forward", and press Plan again.',
      form.onlyForward && ' To read records again, clear "Only move forward", and press Plan again.'),
    steps.plan.data.rewindsAllTopics && topics.length > 1 && note("warn",
      `This Rewind applies to all of the group's ${count(topics.length)} topics, not only to the one in the timeline.`,
      ' To move the group in one topic, choose it under "Topics".'),
    note("plain", "The Rewind is planned again when it starts, with the offsets that the group has by then."),
    skips && checkbox(`Skip ${skips}`, steps.agreed, (agreed) => (steps.agreed = agreed)),
  ];
  return card("Rewind", !form.to && h("span.soft.small", INVITATION), h(".padded.stack.tight",
    h("form.fields", { onsubmit: steps.onsubmit },
      placeChoosers(form, topics, scope),
      field("To", form, "to",
        { required: true, wide: true, placeholder: "A time (UTC), 6h, Earliest, an offset, or -1000" }),
      field("Name", form, "name", { required: true, wide: true }),
      checkbox("Only move back", form.onlyBack, (onlyBack) => Object.assign(form, { onlyBack, onlyForward: false })),
      checkbox("Only move forward", form.onlyForward,
        (onlyForward) => Object.assign(form, { onlyForward, onlyBack: false })),
      h("button", { class: !planned && "primary" }, "Plan")),
    namespace !== scope.namespace &&
      note("plain", `The ReplayJob is created in namespace ${namespace}, which has the group's ConsumerGroup.`),
    plannerOutcome(steps, "Start Rewind", { figures, caveat, off: skips && !steps.agreed })));
}

const figures = (planned) => [
  facts({
    Partitions: count(planned.rewind.moved), "Offsets back": count(planned.rewind.backward),
    "Offsets ahead": count(planned.rewind.forward),
  }),
  planned.rewind.positions.length > 0 && h(".inset", planTable(planned)),
];
