// One group: its lag in each partition, its members, its dead letters, and a Rewind to a time of a topic's timeline.

import { h } from "./dom.js";
import { deadLetterCard } from "./dead-letters.js";
import { groupState, remarks, seenBy, topicLink } from "./listings.js";
import { planSkip, rewindCard, rewindChoice } from "./new-rewind.js";
import { live, remember } from "./state.js";
import { timelineCard } from "./timeline.js";
import { objectAddress, troubleNotes } from "./trouble.js";
import { ago, button, card, count, crumbs, duration, facts, fitting, loaded, meter, note, pill, recordLink,
  select, table, visible } from "./widgets.js";

const MOST_STUCK = 5;

export function groupView(scope, group) {
  const answer = live("group", { ...scope, group }, 5), state = remember("group", {});
  // While the group loads as another User, its last answer stays, and so does the form.
  const data = (state.data = answer.data ?? state.data);
  return [
    h(".row", crumbs("Groups", ["groups"], visible(group)), data && groupState(data.membership?.state),
      h(".row.end", seenBy(data),
        data?.object && h("a.small", { href: objectAddress(data.object) }, "Events and manifest"))),
    troubleNotes(data?.object),
    loaded({ ...answer, data }, () => {
      const topic = data.topics.includes(state.topic) ? state.topic : data.topics[0];
      const chooser = data.topics.length > 1
        ? select(data.topics.map((name) => [name]), topic, (name) => (state.topic = name), "Topic of the timeline")
        : topic && topicLink(topic);
      return [
        !data.complete && remarks(data),
        data.lagReport?.deleted && note("bad",
          `Up to ${count(data.lagReport.deleted)} records were deleted before the group read them. The lag doesn't `,
          "include them. To prevent further losses, start or speed up the consumers, or increase the retention."),
        h("section.card.padded", { "aria-label": "Summary" }, summary(data)),
        stuckCard(group, data),
        data.deadLetters && deadLetterCard(scope, group, data),
        h(".short", lagCard(data)),
        topic && timelineCard({ ...scope, topic }, rewindChoice(group), chooser),
        rewindCard(scope, group, data),
        membersCard(data),
        data.complete && remarks(data),
      ];
    }),
  ];
}

function summary({ lagReport: report, membership }) {
  const parts = report?.partitions ?? [], known = parts.reduce((sum, part) => sum + BigInt(part.records ?? 0), 0n);
  const oldest = Math.max(0, ...parts.map((part) => part.seconds ?? 0));
  return facts({
    Lag: report?.records != null ? count(report.records) : known ? `at least ${count(known)}` : "unknown",
    "Oldest unread record": oldest ? `${duration(oldest)} old by its timestamp` : null,
    Partitions: report && count(report.count),
    Members: membership?.count == null ? null : count(membership.count),
    Protocol: membership?.protocol || null,
  });
}

/** The operator's finding may be older than the lag, so a partition in which the group has moved on is left out. */
function stuckCard(group, { stuck, waitsForTransaction, lagReport }) {
  const hasMoved = (one) => lagReport?.partitions.some((part) =>
    part.topic === one.topic && part.partition === one.partition && part.committed !== one.offset);
  const places = stuck.filter((one) => one.offset != null && !hasMoved(one));
  return places.length > 0 && !waitsForTransaction && card("Stuck partitions", null,
    places.slice(0, MOST_STUCK).map((place) => stuckPartition(group, place)),
    places.length > MOST_STUCK && note("plain",
      `These are the first ${MOST_STUCK} of ${count(places.length)}. If so many partitions are stuck, the cause is `,
      "probably in the consumers, and not in a record."));
}

/** The committed offset may belong to a transaction's marker or a deleted record, so only `nextRecord` is skipped. */
function stuckPartition(group, { topic, partition, offset, nextRecord, since, memberBusy }) {
  const record = { topic, partition, offset: nextRecord ?? offset };
  const key = `${topic}/${partition}`;
  if (memberBusy) {
    return h("p.finding.entry", { key },
      "The group is waiting at ", h("code", recordLink(record, `${key}:${offset}`)),
      ". The partition's consumer is committing offsets in other partitions, so it may not have reached this one yet. ",
      "Check its log for a record that it fails to process. If there is none, wait or add consumers.");
  }
  if (nextRecord == null) {
    return h("p.finding.entry", { key },
      "The group is stuck at ", h("code", recordLink(record, `${key}:${offset}`)),
      ", but the operator couldn't read which record is next. To skip the record, take its offset from the ",
      "consumer's log, and rewind that partition to the offset after it, with \"Only move forward\".");
  }
  return h(".finding.entry", { key }, h(".row",
    h("span.sentence",
      "The group has been stuck at the record ", h("code", recordLink(record, `${key}:${record.offset}`)),
      ` for ${duration((Date.now() - new Date(since)) / 1000)}. If its consumers can't process that record, move the `,
      `group to offset ${BigInt(record.offset) + 1n}.`),
    button("Skip this record…", () => planSkip(group, record))));
}

function committedCell({ topic, partition, committed, records }) {
  if (committed == null) return "none";
  return records > 0 ? recordLink({ topic, partition, offset: committed }, count(committed)) : count(committed);
}

function lagCard({ lagReport: report, topics, stuck }) {
  if (!report?.partitions.length) {
    return card("Lag by partition", null, h("p.padded.soft", report
      ? "The group doesn't read any of the topics that you can see."
      : "The lag is unknown. The note above says why."));
  }
  const most = Math.max(1, ...report.partitions.map((part) => Number(part.records ?? 0)));
  const number = (title, width, name, more) => ({ title, width, number: true, cell: (part) => count(part[name]),
    sort: (part) => part[name] && BigInt(part[name]), ...more });
  const stuckSince = (part) =>
    stuck.find((one) => one.topic === part.topic && one.partition === part.partition)?.since;
  const rows = report.partitions.toSorted((a, b) => a.topic.localeCompare(b.topic) || a.partition - b.partition);
  const narrowWidth = (name, least) => `minmax(${fitting(rows.map((part) => count(part[name]).length), least)}, 1fr)`;
  return card("Lag by partition", null, h(".fitted", table("Lag", [
    topics.length > 1 && { title: "Topic", width: "minmax(110px, 2fr)", narrow: "minmax(60px, 2fr)",
      cell: (part) => topicLink(part.topic), sort: (part) => part.topic },
    number("Partition", "72px", "partition", { narrow: "62px" }),
    number("Committed", "minmax(90px, 1fr)", "committed",
      { narrow: narrowWidth("committed", 10), cell: committedCell }),
    number("End", "minmax(90px, 1fr)", "end"),
    number("Lag", "minmax(90px, 1fr)", "records",
      { narrow: narrowWidth("records", 7.5), cell: ({ records }) => (records == null ? "unknown" : count(records)) }),
    { title: "", width: "minmax(60px, 1fr)",
      cell: ({ records }) =>
        records > 0 && h("div", { "aria-hidden": "true" }, meter((100 * records) / most, "warn")) },
    number("Age", "60px", "seconds", { narrow: "50px", cell: ({ seconds }) => duration(seconds || null) }),
    { title: "Member", width: "minmax(100px, 1.5fr)", sort: (part) => part.clientId, cell: (part) => [
      stuckSince(part) && [h("span", { title: `Since ${ago(stuckSince(part))}` }, pill("bad", "Stuck")), " "],
      part.clientId == null ? h("span.soft", "none") : visible(part.clientId),
    ] },
  ], rows, (part) => `${part.topic}/${part.partition}`)),
  rows.length < report.count &&
    note("plain", `These are the ${count(rows.length)} partitions furthest behind, of ${count(report.count)}.`));
}

function membersCard({ membership }) {
  const members = (membership?.members ?? []).map((member, index) => ({ ...member, index }));
  const none = !membership ? "The members are unknown."
    : membership.count === 0 ? "The group has no members: no consumer is running." : "Kafka names no member.";
  return card("Members", null, !members.length ? h("p.padded.soft", none) : table("Members", [
    { title: "Client id", width: "minmax(120px, 2fr)", narrow: "1fr", cell: (one) => visible(one.clientId) },
    { title: "Host", width: "minmax(110px, 1fr)", cell: (one) => one.host },
    members.some((one) => one.instanceId) &&
      { title: "Instance", width: "minmax(90px, 1fr)", cell: (one) => visible(one.instanceId ?? "") },
    { title: "Partitions", width: "minmax(140px, 3fr)", narrow: "1fr",
      cell: (one) => Object.entries(one.partitions).map((pair) => pair.join(": ")).join("; ") || "none" },
  ], members, (one) => one.index),
  members.length < membership?.count &&
    note("plain", `These are the first ${count(members.length)} members, of ${count(membership.count)}.`));
}
