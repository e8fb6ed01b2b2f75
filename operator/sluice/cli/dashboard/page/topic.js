// One topic: its timeline, the records of a range, the replay of these records, and below them all else about it.

import { h } from "./dom.js";
import { deadLetterCardsOf } from "./dead-letters.js";
import { holdPill } from "./holds.js";
import { figure, groupTable, remarks, topicState } from "./listings.js";
import { replayCard } from "./new-replay.js";
import { recordsCard, searchChoice, searchInAddress } from "./search.js";
import { live } from "./state.js";
import { timelineCard } from "./timeline.js";
import { objectAddress, troubleNotes } from "./trouble.js";
import { bytes, card, count, counted, crumbs, duration, facts, fitting, loaded, note, notes, pill, recordLink,
  table, visibleLines } from "./widgets.js";

const USUAL_SETTINGS = [
  "cleanup.policy", "retention.ms", "retention.bytes", "min.insync.replicas", "max.message.bytes",
];

export function topicView(scope, topic) {
  const place = { ...scope, topic }, details = live("topic", place, 10), row = details.data?.topic;
  const { asked, search } = searchInAddress(place);
  return [
    h(".row", crumbs("Topics", ["topics"], topic),
      row && [topicState(row), row.holds.map(holdPill), h("span.end.soft", summary(details.data))],
      row?.object && h("a.small", { href: objectAddress(row.object) }, "Events and manifest")),
    troubleNotes(row?.object),
    deadLetterCardsOf(place),
    timelineCard(place, searchChoice(asked, search)),
    recordsCard(place, { asked, search }, row?.partitions),
    replayCard(scope, topic, asked, search),
    loaded(details, (data) => [
      h(".split",
        h(".stack", groupsCard(data), partitionsCard(data), data.schema && schemaCard(place, data.schema)),
        h(".stack", settingsCard(data), accessCard(data))),
      remarks(data),
    ]),
  ];
}

const summary = ({ topic, schema }) => [
  topic.partitions && counted(topic.partitions, "partition"),
  topic.replicas && counted(topic.replicas, "replica"),
  topic.offsets != null && counted(topic.offsets, "offset"),
  topic.bytes != null && bytes(topic.bytes),
  schema && schema.format + (schema.version ? ` version ${schema.version}` : ""),
].filter(Boolean).join(" · ");

const unknown = (what) => h("p.padded.soft", `The ${what} are unknown. The notes at the end of the page say why.`);

function groupsCard({ groups }) {
  const rows = groups.filter((group) => !group.internal);
  return card("Groups", null,
    rows.length ? groupTable(rows) : h("p.padded.soft", "None of the groups that you can see reads this topic."));
}

function partitionsCard({ topic, partitions }) {
  const number = (title, width, value, narrow, format) => ({ ...figure(title, width, value, format), narrow });
  const offsets = ({ start, end }) => (start == null || end == null ? null : BigInt(end) - BigInt(start));
  const state = ({ leader, replicas, inSync }) => leader == null ? pill("bad", "Offline")
    : inSync.length < replicas.length ? pill("warn", `${inSync.length} of ${replicas.length} in sync`)
      : pill("good", "In sync");
  const replicas = ({ replicas, inSync }) =>
    replicas.map((id) => (inSync.includes(id) ? id : `${id} (behind)`)).join(", ");
  const firstOffset = (part) => offsets(part) > 0
    ? recordLink({ topic: topic.name, partition: part.partition, offset: part.start }, count(part.start))
    : count(part.start);
  if (!partitions) {
    return card("Partitions", null,
      topic.inKafka === false ? h("p.padded.soft", "This topic doesn't exist in Kafka.") : unknown("partitions"));
  }
  const narrowWidth = (name) => `minmax(${fitting(partitions.map((part) => count(part[name]).length), 9)}, 1fr)`;
  return card("Partitions", null, h(".short.fitted", table("Partitions", [
    number("Partition", "72px", (part) => part.partition, "62px"),
    { title: "State", width: "130px", narrow: "104px", cell: state, sort: (part) => part.inSync.length },
    number("Leader", "60px", (part) => part.leader),
    { title: "Replicas", width: "minmax(90px, 1fr)", cell: replicas },
    { ...number("First offset", "minmax(90px, 1fr)", (part) => part.start, narrowWidth("start")), cell: firstOffset },
    number("End offset", "minmax(90px, 1fr)", (part) => part.end, narrowWidth("end")),
    number("Offsets", "minmax(80px, 1fr)", offsets),
    number("Size", "80px", (part) => part.bytes, null, bytes),
  ], partitions, (part) => part.partition)));
}

/** A number of milliseconds or bytes in a unit that people read. */
function explain(name, value) {
  if (/^retention\.(ms|bytes)$/.test(name) && value === "-1") return "no limit";
  if (!/^\d{4,15}$/.test(value)) return null;
  return name.endsWith(".ms") ? duration(value / 1000) : name.endsWith(".bytes") ? bytes(Number(value)) : null;
}

function settingsCard({ topic, settings }) {
  if (!settings?.length) return topic.inKafka !== false && card("Settings", null, unknown("settings"));
  const list = (rows) => h("ul.lines.settings", rows.map(({ name, value, own }) => h("li",
    h("span", { class: !own && "soft" }, name),
    h(own ? "b" : "span", value === "" ? "empty" : (value ?? "–"),
      explain(name, value) && h("span.soft", ` (${explain(name, value)})`)))));
  const hasNoCleanup = settings.some(({ name, value }) => name === "cleanup.policy" && value === "");
  const matters = (one) => one.own || USUAL_SETTINGS.includes(one.name);
  const others = settings.filter((one) => !matters(one));
  return card("Settings", h("span.end.soft.small", h("b", "Bold"), ": set on the topic"),
    hasNoCleanup && note("info", topic.holds.length > 0 && "The topic is held. ",
      "While cleanup.policy is empty, Kafka neither deletes nor compacts records, whatever the retention is."),
    h(".padded.stack.tight", list(settings.filter(matters)),
      others.length > 0 && h("details", h("summary", `${counted(others.length, "more default")}`), list(others))));
}

function schemaCard(place, { format, subject, version, id }) {
  const text = (source) => h("pre", { tabindex: 0 }, visibleLines(source));
  const texts = ({ definition, imports }) =>
    [text(definition), imports.map(([name, source]) => h("details", h("summary", `Import ${name}`), text(source)))];
  const title = (one) =>
    [one.version == null ? "Other version" : `Version ${one.version}`, one.id != null && `, id ${one.id}`];
  return card("Schema", null, h(".padded.stack.tight",
    facts({ Format: format, Subject: subject, Version: version, Id: id }),
    loaded(live("schema", place, 60), ({ versions: [current, ...others], notes: said }) => h(".stack.tight",
      notes(said), current && texts(current),
      others.map((one) => h("details", h("summary", title(one)), h(".stack.tight", texts(one))))))));
}

function accessCard({ access }) {
  const right = (name, hosts) => hosts.length > 0 && pill("plain", `${hosts}` === "*" ? name : `${name} from ${hosts}`);
  const line = ({ user, principal, read, write }) =>
    h("li.row", h("span.grow", user ?? principal), right("read", read), right("write", write));
  return card("Who may read and write", null,
    h("ul.lines.padded", access.length
      ? access.map(line)
      : h("li.soft", "None of the ACLs that you can see allows reading or writing.")));
}
