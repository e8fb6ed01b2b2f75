// Whether each dead letter is still waiting. The answer with a group's count has the offsets that it leaves out.

import { h } from "./dom.js";
import { live } from "./state.js";
import { pill, visible } from "./widgets.js";

/** The groups whose dead letters are in this topic, each with the server's answer for its page once that has loaded. */
export function liveDeadLetterGroups(place) {
  const { topic, ...scope } = place;
  const groups = live("dead-letter-groups", place, 30).data?.groups ?? [];
  return groups.map((group) => ({ group, page: live("group", { ...scope, group }, 5).data }));
}

/** True or false, or null if it isn't known. */
function isWaiting(page, { partition, offset }) {
  const known = page?.passedLetters?.find((one) => one.partition === partition);
  if (!known) return null;
  const position = BigInt(offset);
  if (known.ranges.some(([start, end]) => BigInt(start) <= position && position < BigInt(end))) return false;
  return known.isComplete ? true : null;
}

function statePill(groups, record) {
  const answers = groups.map(({ page }) => isWaiting(page, record));
  const waitingFor = groups.filter((_, index) => answers[index]).map(({ group }) => visible(group));
  const explained = (tone, text, title) => h("span.explained", { title }, pill(tone, text));
  if (waitingFor.length > 0) {
    const text = waitingFor.length < groups.length ? `Waiting (${waitingFor.length} of ${groups.length})` : "Waiting";
    return explained("warn", text, `Counted as waiting for ${waitingFor.join(", ")}`);
  }
  if (answers.includes(null)) return explained("info", "Unknown", "This dead letter may or may not be waiting");
  return explained("plain", "Not waiting", "A Redrive has handled this dead letter, or it was given up");
}

/** A function that draws the state of one of the topic's records; null unless it is a group's dead-letter topic. */
export function waitingPills(place) {
  const groups = liveDeadLetterGroups(place);
  return groups.length > 0 ? (record) => statePill(groups, record) : null;
}
