// One topic: its timeline, the records of a range, the replay of these records, and who uses the topic.

import { h } from "./dom.js";
import { groupTable, remarks, topicState } from "./listings.js";
import { replayCard } from "./new-replay.js";
import { recordsCard, searchInAddress } from "./search.js";
import { address, live } from "./state.js";
import { timelineCard } from "./timeline.js";
import { bytes, card, counted, loaded, note, pill } from "./widgets.js";

export function topicView(scope, topic) {
  const place = { ...scope, topic }, details = live("topic", place, 10), row = details.data?.topic;
  const { asked, search } = searchInAddress(place);
  return [
    h(".row",
      h("h1", h("a.soft", { href: address(["topics"]) }, "Topics"), h("span.soft", " / "), topic),
      row && [topicState(row), h("span.end.soft", summary(details.data))]),
    row?.object?.troubles.map(({ message }) => note("warn", message)),
    timelineCard(place, search?.range),
    h(".split", recordsCard(place, search), replayCard(scope, topic, asked, search)),
    loaded(details, (data) => [h(".split", groupsCard(data), accessCard(data)), remarks(data)]),
  ];
}

const summary = ({ topic, schema }) => [
  topic.partitions && counted(topic.partitions, "partition"),
  topic.replicas && counted(topic.replicas, "replica"),
  topic.offsets != null && counted(topic.offsets, "offset"),
  topic.bytes != null && bytes(topic.bytes),
  schema && schema.format + (schema.version ? ` version ${schema.version}` : ""),
].filter(Boolean).join(" · ");

function groupsCard({ groups }) {
  const rows = groups.filter((group) => !group.internal);
  return card("Groups", null, rows.length ? groupTable(rows) : h("p.padded.soft", "No group in sight reads it."));
}

function accessCard({ access }) {
  const right = (name, hosts) => hosts.length > 0 && pill("plain", `${hosts}` === "*" ? name : `${name} from ${hosts}`);
  const line = ({ user, principal, read, write }) =>
    h("li.row", h("span.grow", user ?? principal), right("read", read), right("write", write));
  return card("Who may read and write", null,
    h("ul.lines.padded", access.length ? access.map(line) : h("li.soft", "No ACL in sight allows it.")));
}
