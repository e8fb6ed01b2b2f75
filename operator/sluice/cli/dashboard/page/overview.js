// The overview: what is wrong, then clusters, archives and the latest replays.

import { h } from "./dom.js";
import { remarks } from "./listings.js";
import { liveReplays, replayAddress, replayTable } from "./replays.js";
import { address, live } from "./state.js";
import { ago, card, count, counted, empty, facts, loaded, note, pill, readiness, table } from "./widgets.js";

const MOST_TROUBLED = 20;
const fullName = ({ namespace, name }) => `${namespace}/${name}`;

export function overview(scope) {
  const replays = liveReplays(scope).data?.replays.slice(0, 5);
  const calm = `No cluster, archive or object of namespace ${scope.namespace} reports trouble`;
  return [h("h1", "Overview"), loaded(live("overview", { namespace: scope.namespace }, 5), (data) => [
    data.troubled.length ? troubles(data.troubled) : data.notes.length
      ? note("plain", `${calm}, as far as you may see.`) : note("good", `${calm}.`),
    h(".tiles", data.clusters.map(cluster), data.archives.map(archive)),
    !data.clusters.length && card("Clusters", null,
      empty("No cluster in sight", "Topics and groups of a cluster that your namespace uses are shown all the same.")),
    !data.archives.length && card("Archives", null,
      h("p.padded.soft", "You can see no Archive. An Archive keeps topics in a bucket, for replays and restores.")),
    replays?.length > 0 &&
      card("Latest replays", h("a.end.small", { href: address(["replays"]) }, "All replays"), replayTable(replays)),
    remarks({ complete: true, notes: data.notes }),
  ])];
}

function troubles(objects) {
  const link = (one) =>
    ({ ReplayJob: replayAddress(one), ConsumerGroup: address(["groups"]), Topic: address(["topics"]) })[one.kind];
  return card("Needs attention", h("span.soft", count(objects.length)),
    objects.slice(0, MOST_TROUBLED).map((one) => h(".finding.padded", { key: one.kind + fullName(one) },
      h(".row", h("span.soft", one.kind), h(link(one) ? "a" : "span", { href: link(one) }, h("b", fullName(one))),
        one.troubles.map(({ reason }) =>
          pill(one.ready === false && one.kind !== "ReplayJob" ? "bad" : "warn", reason))),
      one.troubles.map(({ message }) => h("p.small", message)))),
    objects.length > MOST_TROUBLED &&
      note("plain", `${counted(objects.length - MOST_TROUBLED, "more object")}: kubectl sluice status lists all.`));
}

function cluster({ object, external, version, brokers, nodes, listeners, certificates: [first] }) {
  const topics = h("a.end.small", { href: address(["topics"], { cluster: fullName(object), user: null }) }, "Topics");
  const disk = ({ disk }) => disk && h(".row",
    `${disk.used} of ${disk.size}`, disk.room !== "Enough" && pill(disk.room === "Low" ? "bad" : "warn", disk.room));
  return card(`Cluster ${fullName(object)}`,
    [readiness(object.ready, object.reason), external && pill("plain", "External"), topics],
    h(".padded.stack", facts({ Kafka: version, Brokers: brokers,
      "First certificate expires": first ? ago(first.expires) : external ? null : "unknown" }),
      facts(Object.fromEntries(listeners.map((one) => [`Listener ${one.name}`, h("code", one.bootstrapServers)])))),
    nodes.length > 0 && table(`Nodes of ${fullName(object)}`, [
      { title: "Node", width: "minmax(100px, 1fr)", cell: (node) => node.name },
      { title: "Roles", width: "minmax(70px, 1fr)", cell: (node) => node.roles.join(", ") },
      { title: "State", width: "80px", cell: (node) => readiness(node.ready, node.ready ? "Ready" : "Not ready") },
      { title: "Disk, as last recorded", width: "minmax(70px, 1.5fr)", cell: disk },
    ], nodes, (node) => node.id));
}

const archive = ({ object, url, topics, restorePoint, keep, verified, verifiedAt, sound }) =>
  card(`Archive ${fullName(object)}`, readiness(object.ready, object.reason), h(".padded.stack",
    facts({ "Newest restore point": ago(restorePoint), Topics: count(topics), Keeps: keep,
      "Last verification": verifiedAt && ago(verifiedAt) }),
    h("ul.lines", h("li", h("code", url)),
      sound === false ? h("li", note("bad", verified)) : h("li.soft", verified ?? "It isn't verified yet."))));
