// The topics and the groups of a cluster, as one User sees them.

import { h } from "./dom.js";
import { heldBadge } from "./holds.js";
import { address, live, remember } from "./state.js";
import { objectAddress } from "./trouble.js";
import { bytes, card, checkbox, count, empty, filtered, fitting, loaded, pill, readiness, sentence, table,
  visible } from "./widgets.js";

/** The notes of a listing: a warning if it lacks figures, otherwise small print. */
export const remarks = ({ complete, notes }) => notes.length > 0 &&
  h(complete ? "ul.lines.soft.small" : "ul.lines.note.warn", notes.map((text) => h("li", visible(sentence(text)))));

export const seenBy = (data) => data?.seenBy && h("span.end.soft.small", `As seen by ${data.seenBy}`);

export const figure = (title, width, value, format = count) =>
  ({ title, width, number: true, sort: (row) => value(row) && BigInt(value(row)), cell: (row) => format(value(row)) });

const troubleLink = (object, { reason, message }) => h("a", { href: objectAddress(object), title: message },
  pill(object.ready === false ? "bad" : "warn", reason));

/** Kafka's `Dead` is also the state of a group that has never existed. */
const stateText = (state) => (state === "Dead" ? "Not in Kafka" : (state ?? "Unknown"));
export const groupState = (state) => pill(state === "Stable" ? "good" : "plain", stateText(state));

export function topicState({ object, inKafka, offline, underReplicated }) {
  if (offline) return pill("bad", `${offline} offline`);
  if (underReplicated) return pill("warn", `${underReplicated} under-replicated`);
  if (!object) return h("span.soft.small", "no Topic object");
  if (object.ready && inKafka === false) return pill("bad", "Not in Kafka");
  return object.troubles.length ? troubleLink(object, object.troubles[0]) : readiness(object.ready, object.reason);
}

/** The view of `noun`, which is topics or groups. Kafka's and Sluice's own are shown on request. */
function listingView(scope, title, noun, tableOf, ifEmpty) {
  const state = remember(noun, { internal: false }), answer = live(noun, scope);
  return [h(".row", h("h1", title), seenBy(answer.data)), loaded(answer, (data) => {
    const all = data[noun].filter((row) => state.internal || !row.internal);
    const [tools, rows] =
      filtered(`Filter ${noun}`, all, (row) => `${row.name} ${row.topics?.map((one) => one.topic) ?? ""}`);
    const internal = checkbox(`Internal ${noun}`, state.internal, (checked) => (state.internal = checked));
    const nothing = all.length ? empty("Nothing matches", "A row must contain every word of the filter.")
      : empty(`No ${noun} that you can see`, data.seenBy ? ifEmpty : "The note above explains why.");
    const listing = card(`In ${scope.cluster}`, [tools, internal], rows.length ? tableOf(rows) : nothing);
    return [!data.complete && remarks(data), listing, data.complete && remarks(data)];
  })];
}

export const topicsView = (scope) =>
  listingView(scope, "Topics", "topics", topicTable,
    "Create a Topic, or choose a User that has permission to describe more topics.");
export const groupsView = (scope) =>
  listingView(scope, "Groups", "groups", groupTable,
    "A group appears here when it has members, committed offsets or a ConsumerGroup object.");

const topicTable = (topics) => table("Topics", [
  { title: "Name", width: "minmax(200px, 3fr)", narrow: "minmax(0, 1fr)", sort: (topic) => topic.name,
    cell: (topic) => h("a.open", { href: address(["topics", topic.name]), title: topic.name }, topic.name) },
  { title: "State", width: "220px", narrow: "90px",
    cell: (topic) => h(".row", topicState(topic), heldBadge(topic.holds)),
    sort: ({ object }) => object && `${object.ready} ${object.reason}` },
  { title: "Namespace", width: "minmax(90px, 1fr)", cell: (topic) => topic.object?.namespace,
    sort: (topic) => topic.object?.namespace },
  figure("Partitions", "90px", (topic) => topic.partitions),
  figure("Replicas", "80px", (topic) => topic.replicas),
  { ...figure("Offsets", "170px", (topic) => topic.offsets), narrow: "84px" },
  figure("Size", "90px", (topic) => topic.bytes, bytes),
], topics, (topic) => topic.name);

export const topicLink = (name, text = name) => h("a", { href: address(["topics", name]) }, text);
const lagOf = ({ lag, knownLag }) => (lag != null ? count(lag) : knownLag ? `at least ${count(knownLag)}` : "unknown");

const PILL_MARGIN = 4, WIDEST_STATE = 54; // in letters

/** The width of a group's badges side by side, in letters. */
const badgeLetters = ({ state, object }) => [...(object?.troubles.map((one) => one.reason) ?? []), stateText(state)]
  .reduce((letters, text) => letters + text.length + PILL_MARGIN, 0);
const stateWidth = (groups) => `minmax(${fitting([...new Set(groups.map(badgeLetters))], 23, WIDEST_STATE)}, 1.5fr)`;

export const groupTable = (groups) => table("Groups", [
  { title: "Group", width: "minmax(140px, 2fr)", narrow: "minmax(0, 1fr)", sort: (group) => group.name,
    cell: ({ name }) => h("a.open", { href: address(["groups", name]), title: name }, visible(name)) },
  { title: "State", width: stateWidth(groups), narrow: "90px", sort: (group) => group.state,
    cell: ({ state, object }) =>
      h(".row", object?.troubles.map((trouble) => troubleLink(object, trouble)), groupState(state)) },
  figure("Members", "80px", (group) => group.members),
  { ...figure("Lag", "120px", (group) => group.lag ?? group.knownLag), narrow: "84px", cell: lagOf },
  { ...figure("Dead letters", "100px", (group) => group.deadLetters?.waiting),
    cell: ({ deadLetters: letters }) =>
      letters && topicLink(letters.topic, letters.waiting == null ? "unknown" : count(letters.waiting)) },
  { title: "Topics", width: "minmax(110px, 3fr)",
    cell: ({ topics }) => h(".row", { title: topics.map((one) => `${one.topic}: ${lagOf(one)}`).join("\n") },
      topics.map((one) =>
        h("span.whole", topicLink(one.topic), topics.length > 1 && h("span.soft", ` ${lagOf(one)}`)))) },
], groups, (group) => group.name);
