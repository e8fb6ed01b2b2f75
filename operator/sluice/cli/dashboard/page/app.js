// The page's frame: navigation, the choice of namespace, cluster and User, and the view that the address names.

import { h } from "./dom.js";
import { groupView } from "./group.js";
import { groupsView, topicsView } from "./listings.js";
import { overview } from "./overview.js";
import { recordView } from "./record-page.js";
import { awaitsApproval, liveReplays, replayView, replaysView } from "./replays.js";
import { address, changing, connection, live, route, setQuery, start } from "./state.js";
import { topicView } from "./topic.js";
import { manualView, objectView } from "./trouble.js";
import { empty, loaded, pill, select } from "./widgets.js";

const SECTIONS = [["", "Overview"], ["topics", "Topics"], ["groups", "Groups"], ["replays", "Replays"]];
const root = document.documentElement;
root.dataset.theme = localStorage.getItem("theme") ?? "";
let known; // the latest namespaces and clusters, so that the choosers stay while another namespace loads

function view(scope) {
  const [section, ...names] = route.path;
  if (section === "replays") return names.length === 2 ? replayView(...names) : replaysView(scope);
  if (section === "objects" && names.length === 3) return objectView(...names);
  if (section === "manual") return manualView(names.join("/"));
  if (section !== "topics" && section !== "groups") return overview(scope);
  if (!scope.cluster) {
    return h(".card", empty("No cluster",
      `Namespace ${scope.namespace} doesn't contain or use any MessagingCluster that you can see. `,
      "Choose another namespace."));
  }
  if (known.missing?.includes(scope.cluster)) {
    return h(".card", empty("Cluster not found", `The operator can't find MessagingCluster ${scope.cluster}. The `,
      h("a", { href: address([], { cluster: null }) }, "Overview"),
      " shows the objects that refer to it, and what to do."));
  }
  if (section === "groups") return names.length ? groupView(scope, names[0]) : groupsView(scope);
  if (names.length > 1) return recordView(scope, names[0], names[1]);
  return names.length ? topicView(scope, names[0]) : topicsView(scope);
}

function choosers(scope) {
  const chooser = (label, control) => h("label.chooser", { key: label }, label, control);
  const options = (names, chosen) => [...new Set([...names, chosen])].filter(Boolean).map((name) => [name]);
  const section = SECTIONS.filter(([path]) => path === route.path[0]).map(([path]) => path);
  const move = (query) => (location.hash = address(section, { cluster: null, user: null, ...query }));
  const reads = scope.cluster && ["topics", "groups"].includes(route.path[0]);
  const { users = [], default: named } = (reads && live("users", { ...scope, user: null }, 60).data) || {};
  // The name comes first, because a narrow menu cuts off the end.
  const nameFirst = (fullName) => {
    const [name, namespace = scope.namespace] = fullName.split("/").reverse();
    return namespace === scope.namespace ? name : `${name} (${namespace})`;
  };
  const clusters = options(known.clusters, scope.cluster).map(([cluster]) => [cluster, nameFirst(cluster)]);
  return [
    chooser("Namespace", known.namespaces
      ? select(options(known.namespaces, scope.namespace), scope.namespace, (namespace) => move({ namespace }))
      : h("input", { placeholder: scope.namespace, onchange: ({ target }) => {
        move({ namespace: target.value.trim() });
        target.value = "";
      } })),
    reads && chooser("Cluster", select(clusters, scope.cluster, (cluster) => move({ cluster }))),
    reads && chooser("User",
      select([["", named ? nameFirst(named) : "Automatic"], ...options(users, scope.user)], scope.user ?? "",
        (user) => setQuery({ user }))),
  ];
}

function themeButton() {
  const dark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  const other = dark ? "light" : "dark", label = `Switch to the ${other} theme`;
  const onclick = changing(() => localStorage.setItem("theme", (root.dataset.theme = other)));
  return h("button.quiet.theme", { onclick, title: label, "aria-label": label }, "◐");
}

function render() {
  if (connection.locked) {
    return [h("main", h(".card", empty("This page needs its token", "Open the address that ",
      h("code", "kubectl sluice dashboard"), " has printed. Each start has a new one.")))];
  }
  const answer = live("scope", { namespace: route.query.namespace }, 30), [section = ""] = route.path;
  known = answer.data ?? known;
  const namespace = route.query.namespace ?? answer.data?.namespace;
  const scope = { namespace, cluster: route.query.cluster ?? answer.data?.clusters[0], user: route.query.user };
  const waiting = namespace && liveReplays(scope).data?.replays.filter(awaitsApproval).length;
  document.title = `${route.path.at(-1) ?? "overview"} · Sluice`;
  return [
    h("header.top",
      h("a.brand", { href: address([]) }, h("img", { src: "logo.svg", alt: "", width: 26, height: 26 }), "Sluice"),
      h("nav", SECTIONS.map(([path, title]) =>
        h("a", { href: address([path]), "aria-current": path === section && "page" },
          title, path === "replays" && waiting > 0 && pill("warn", [waiting, h("span.roomy", " to approve")])))),
      h(".choosers", known && choosers({ ...scope, namespace: namespace ?? known.namespace })), themeButton()),
    h("main.stack", { key: String(route.path) }, answer.data ? view(scope) : loaded(answer)),
  ];
}

addEventListener("keydown", (event) => {
  const filter = document.querySelector("input[type=search]");
  if (event.key === "/" && filter && !event.target.matches("input, select")) event.preventDefault(), filter.focus();
});
start(render);
