// A group's waiting dead letters and their Redrive, on the group's page and on its dead-letter topic's page.

import { h } from "./dom.js";
import { topicLink } from "./listings.js";
import { planner, plannerOutcome, suggestName } from "./planner.js";
import { address, remember, route } from "./state.js";
import { liveDeadLetterGroups } from "./waiting.js";
import { button, card, checkbox, count, facts, field, note, pill, sentence, visible } from "./widgets.js";

/** A card for each group whose dead letters are in this topic. */
export function deadLetterCardsOf(place) {
  const { topic, ...scope } = place;
  return liveDeadLetterGroups(place).map(({ group, page }) =>
    page?.deadLetters && h(".stack", { key: group }, deadLetterCard(scope, group, page)));
}

/** `page` is the server's answer for the group's page. */
export function deadLetterCard(scope, group, page) {
  const { object, cluster, deadLetters } = page;
  const form = remember(`dead letters of ${group}`,
    { isOpen: false, name: "", acceptReordering: false, maxReplays: "" });
  const request = { cluster, namespace: object.namespace, group: object.name, ...form };
  const steps = planner("redrive/", request, { owner: group });
  const toggle = () => {
    form.isOpen = !form.isOpen;
    form.name = suggestName(`${object.name.slice(0, 32)}-redrive`);
    form.acceptReordering = false;
    form.maxReplays = "";
    steps.submitted = form.isOpen;
  };
  const isDue = !form.isOpen && deadLetters.waiting !== 0;
  const isOnGroupPage = route.path[0] === "groups";
  const tools = [
    waitingPill(deadLetters.waiting),
    h("span.soft.small", isOnGroupPage
      ? ["in ", topicLink(deadLetters.topic)]
      : ["of group ", h("a", { href: address(["groups", group]) }, visible(group))]),
    deadLetters.waiting !== 0 && h("span.soft.small.sentence.aside", "To give up all (or some, with --only), run ",
      h("code", `kubectl sluice group dismiss ${object.name} -n ${object.namespace}`)),
    button(form.isOpen ? "Close" : "Redrive…", toggle, { class: ["end", isDue && "primary"] }),
  ];
  return card("Dead letters", tools,
    isOnGroupPage && deadLetters.waiting !== 0 && reasons(page.deadLetterReasons),
    form.isOpen && h(".padded.stack.tight",
      options(form, steps),
      object.namespace !== scope.namespace && note("plain",
        `The ReplayJob is created in namespace ${object.namespace}, which has the group's ConsumerGroup.`),
      outcome(steps)));
}

const reasons = (texts) => texts.length > 0 && h(".padded.stack.tight",
  h("span.soft.small", "Most frequent reasons among the latest waiting dead letters"),
  h("ul.lines", { "aria-label": "Reasons" }, texts.map((text) => h("li.toned.bad", visible(text)))));

function waitingPill(waiting) {
  if (waiting == null) return pill("plain", "number unknown");
  return waiting === 0 ? pill("good", "none waiting") : pill("warn", `up to ${count(waiting)} waiting`);
}

function options(form, steps) {
  const acceptReordering = (checked) => {
    form.acceptReordering = checked;
    steps.submitted = true;
  };
  return h("form.row", { onsubmit: steps.onsubmit },
    h("span.small.sentence", "A Redrive sends the waiting dead letters back to the topics that they came from."),
    checkbox("Accept reordering", form.acceptReordering, acceptReordering),
    field("Maximum replays", form, "maxReplays", { placeholder: "3", inputmode: "numeric", pattern: "[0-9]{1,4}" }),
    h("button", "Plan"));
}

function outcome(steps) {
  const { noneWaiting } = steps.plan.data ?? {};
  if (noneWaiting) return plannerOutcome(steps, null, { figures: () => note("good", visible(sentence(noneWaiting))) });
  const caveat = steps.plan.data &&
    note("plain", "The Redrive is planned again when it starts, and also sends dead letters that arrive until then.");
  return plannerOutcome(steps, "Start Redrive", { figures, caveat });
}

const figures = ({ plan }) => facts({
  "Dead letters": `up to ${count(plan.offsets)}`,
  "Sent to": [...new Set(plan.destinations.map((destination) => destination.target))].join(", "),
});
