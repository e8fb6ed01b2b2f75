// The overview: what is wrong, then clusters, archives, holds and the latest replays.

import { h } from "./dom.js";
import { holdsCard } from "./holds.js";
import { remarks } from "./listings.js";
import { liveReplays, replayAddress, replayTable } from "./replays.js";
import { address, live } from "./state.js";
import { adviceLink, objectAddress } from "./trouble.js";
import { ago, card, count, duration, empty, facts, loaded, note, notes, pill, readiness, sentence,
  table } from "./widgets.js";

const MOST_TROUBLED = 20;
const DRAINS = { Moving: ["plain", "Draining"], Waiting: ["warn", "Draining"], Drained: ["plain", "Drained"] };
const fullName = ({ namespace, name }) => `${namespace}/${name}`;
const eventsLink = (object) => h("a.end.small", { href: objectAddress(object) }, "Events");

export function overview(scope) {
  const replays = liveReplays(scope).data?.replays.filter((one) => one.namespace === scope.namespace).slice(0, 5);
  const calm = "No object reports a problem";
  const title = h(".row", h("h1", "Overview"),
    h("span.end.soft", `Namespace ${scope.namespace}, with the clusters that it uses and their Archives`));
  return [title, loaded(live("overview", { namespace: scope.namespace }, 5), (data) => [
    data.troubled.length ? troubles(data.troubled) : data.notes.length
      ? note("plain", `${calm}, among the objects that you can see.`) : note("good", `${calm}.`),
    h(".tiles", data.clusters.map(cluster), data.archives.map(archive)),
    !data.clusters.length && card("Clusters", null, empty("No cluster",
      `Namespace ${scope.namespace} doesn't contain or use any MessagingCluster that you can see.`)),
    data.clusters.length > 0 && !data.archives.length && card("Archives", null,
      h("p.padded.soft",
        "There are no Archives that you can see. An Archive keeps topics in a bucket, for replays and restores.")),
    data.holds.length > 0 && holdsCard(data.holds),
    replays?.length > 0 &&
      card("Latest replays", h("a.end.small", { href: address(["replays"]) }, "All replays"), replayTable(replays)),
    data.elsewhere.length > 0 && card("Clusters of other namespaces", null, h(".row.padded.spaced",
      data.elsewhere.map((one) => h("span.row",
        h("a", { href: address([], { namespace: one.namespace, cluster: null, user: null }) }, fullName(one)),
        readiness(one.ready, one.reason))))),
    remarks({ complete: true, notes: data.notes }),
  ])];
}

function troubles(objects) {
  const link = (one) => (one.kind === "ReplayJob" ? replayAddress(one) : objectAddress(one));
  return card("Needs attention", h("span.soft", count(objects.length)),
    objects.slice(0, MOST_TROUBLED).map((one) => h(".finding.padded", { key: one.kind + fullName(one) },
      h(".row", h("span.soft", one.kind), h("a", { href: link(one) }, h("b", fullName(one))),
        one.troubles.map(({ reason }) =>
          pill(one.ready === false && one.kind !== "ReplayJob" ? "bad" : "warn", reason)),
        h("span.end.small", adviceLink(one))),
      one.troubles.map(({ message }) => message && h("p.small", sentence(message))))),
    objects.length > MOST_TROUBLED &&
      note("plain", `The first ${MOST_TROUBLED} are shown. The command kubectl sluice status lists all of them.`));
}

/** The column has room for one state, and a node that is down matters more than its drain. */
const nodeState = ({ ready, drain }) =>
  (ready && DRAINS[drain] ? pill(...DRAINS[drain]) : readiness(ready, ready ? "Ready" : "Not ready"));

const standbyFacts = ({ state, delaySeconds, stale, measuredAt, previousPrimary, warnings }) => [
  facts({ Standby: state, Delay: previousPrimary ? null
    : delaySeconds == null ? "unknown" : (stale ? "up to " : "") + duration(delaySeconds) }),
  stale && note("warn", `The operator last measured the standby's delay ${ago(measuredAt)}.`),
  previousPrimary === "MayBeOpen" && note("warn", "The previous primary may still accept writes."),
  notes(warnings, "warn"),
];

const expiry = ({ what, expires }) => [ago(expires), h("span.soft.small", ` ${what}`)];

const listenerAddress = ({ bootstrapServers, tls, authentication }) => h(".row", h("code", bootstrapServers),
  tls === false && pill("warn", "Not encrypted"), authentication === "None" && pill("warn", "No authentication"));

function cluster({ object, external, version, brokers, nodes, listeners, standby, activeController,
  certificates: [first] }) {
  const topics = h("a.small", { href: address(["topics"], { cluster: fullName(object), user: null }) }, "Topics");
  const disk = ({ disk }) => disk && h(".row",
    `${disk.used} of ${disk.size} used${disk.shared ? " (shared)" : ""}`,
    disk.room !== "Enough" && pill(disk.room === "Low" ? "bad" : "warn", disk.room));
  return card(`Cluster ${fullName(object)}`,
    [readiness(object.ready, object.reason), external && pill("plain", "External"), eventsLink(object), topics],
    h(".padded.stack", facts({ Kafka: version, Brokers: brokers, "Active controller": activeController,
      "First certificate expires": first ? expiry(first) : external ? null : "unknown" }),
      standby && standbyFacts(standby),
      facts(Object.fromEntries(listeners.map((one) => [`Listener ${one.name}`, listenerAddress(one)])))),
    nodes.length > 0 && table(`Nodes of ${fullName(object)}`, [
      { title: "Node", width: "minmax(100px, 1fr)", narrow: "1fr", cell: (node) => node.name },
      { title: "Roles", width: "minmax(70px, 1fr)", cell: (node) => node.roles.join(", ") },
      { title: "State", width: "90px", narrow: "84px", cell: nodeState },
      { title: "Disk, last seen", width: "minmax(70px, 1.5fr)", narrow: "1fr", cell: disk },
    ], nodes, (node) => node.id));
}

const archive = ({ object, url, topics, restorePoint, keep, verified, verifiedAt, sound }) =>
  card(`Archive ${fullName(object)}`, [readiness(object.ready, object.reason), eventsLink(object)], h(".padded.stack",
    facts({ "Newest restore point": ago(restorePoint), Topics: count(topics), Keeps: keep,
      "Last verification": verifiedAt && ago(verifiedAt) }),
    h("ul.lines", h("li", h("code", url)),
      sound === false ? h("li", note("bad", sentence(verified)))
        : h("li.soft", sentence(verified ?? "it isn't verified yet")))));
