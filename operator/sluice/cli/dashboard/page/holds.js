// The RetentionHolds that keep topics: on a topic's page, in the list of topics, and on the overview.

import { h } from "./dom.js";
import { address } from "./state.js";
import { objectAddress } from "./trouble.js";
import { card, count, pill, table } from "./widgets.js";

const holdAddress = ({ namespace, name }) => objectAddress({ kind: "RetentionHold", namespace, name });
const endOf = ({ until }) => until ?? "it is released";
const describe = (hold) => `Held by ${hold.namespace}/${hold.name} until ${endOf(hold)}`;
const withCaveat = (text, caveat) => (caveat ? pill("warn", `${text} (${caveat})`) : pill("info", text));

export const holdPill = (hold) =>
  h("a", { href: holdAddress(hold), title: describe(hold) }, withCaveat(`Held by ${hold.name}`, hold.caveat));

/** One badge for all of a topic's holds. It has a caveat only if none of them is sound. */
export const heldBadge = (holds) => holds.length > 0 &&
  h("a", { href: holdAddress(holds[0]), title: holds.map(describe).join("\n") },
    withCaveat("Held", holds.every((hold) => hold.caveat) && holds[0].caveat));

const topicLinks = ({ cluster, topics }) => h(".row", { title: topics.join("\n") },
  topics.map((topic) => h("a.whole", { href: address(["topics", topic], { cluster, user: null }) }, topic)));

export const holdsCard = (holds) => card("Holds", h("span.soft", count(holds.length)), h(".short", table("Holds", [
  { title: "Name", width: "minmax(160px, 2fr)", narrow: "minmax(0, 1fr)",
    cell: (hold) => h("a", { href: holdAddress(hold) }, `${hold.namespace}/${hold.name}`) },
  { title: "Held topics", width: "minmax(160px, 3fr)", narrow: "minmax(0, 1fr)", cell: topicLinks },
  { title: "Until", width: "170px", cell: endOf },
  { title: "State", width: "130px", narrow: "84px",
    cell: ({ caveat }) => (caveat ? pill("warn", caveat) : pill("info", "in effect")) },
], holds, (hold) => `${hold.namespace}/${hold.name}`)));
