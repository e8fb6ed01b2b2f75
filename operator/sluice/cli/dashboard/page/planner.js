// The steps from a form to a running ReplayJob: its manifest, the operator's plan of a dry run, and its start.

import { h } from "./dom.js";
import { planFacts, planWarnings } from "./plan.js";
import { replayAddress } from "./replays.js";
import { changing, remember, send } from "./state.js";
import { button, copyButton, failure, notes, visibleLines } from "./widgets.js";

/** A name for a ReplayJob, from `stem` and the present time. */
export function suggestName(stem) {
  const time = new Date().toISOString().slice(0, 19).replace(/[-:]/g, "").replace("T", "-");
  return `${stem.slice(0, 40)}-${time}`.toLowerCase().match(/[a-z0-9]+/g).join("-");
}

/**
 * The state of planning `request`, which the server takes at `path`. After any change the plan has to be made again.
 * A submitted form is planned when it is drawn next, so with all that was typed, and not before it is `ready`.
 * `submit` plans it without a press of its button. Forms of one view with the same path differ in their `owner`.
 * A plan can have `amended` fields, which replace those of the request and its manifest.
 */
export function planner(path, request, { ready = true, submit = false, owner = "" } = {}) {
  const state = remember(`planner ${path} ${owner}`, {});
  if (state.request !== JSON.stringify(request)) {
    Object.assign(state, { request: JSON.stringify(request), manifest: {}, plan: {}, start: {}, agreed: false });
  }
  if (submit) state.submitted = true;
  if (state.submitted && ready) {
    const [manifest, plan] = [{}, {}];
    Object.assign(state, { submitted: false, manifest, plan, start: {}, agreed: false });
    send(manifest, `${path}manifest`, request)
      .then(() => manifest.data && send(plan, `${path}plan`, { ...request, ...manifest.data }));
  }
  state.onsubmit = changing((event) => (event.preventDefault(), (state.submitted = !state.plan.busy)));
  state.begin = async () => {
    const { start, manifest, plan } = state;
    await send(start, `${path}start`, { ...request, ...manifest.data, ...plan.data?.amended });
    if (start.data) location.hash = replayAddress(start.data);
  };
  return state;
}

/**
 * The outcome of a planner. `figures` draws its plan, `caveat` stands above the buttons, and `off` holds the start.
 * Without a `label` for its button, there is nothing to start.
 */
export function plannerOutcome({ submitted, manifest, plan, start, begin }, label, { figures, caveat, off }) {
  const isPlanning = submitted || manifest.busy || plan.busy;
  const shownManifest = label && (plan.data?.amended ?? manifest.data)?.manifest;
  const errors = [manifest, plan, start].map(({ error }) => error);
  if (!isPlanning && !manifest.data && !errors.some(Boolean)) return null;
  return h(".outcome",
    h(".stack.tight",
      isPlanning && h("p.loading.soft", { role: "status" }, "The operator is planning a dry run…"),
      errors.map(failure),
      plan.data && [
        figures(plan.data),
        label && h("details", h("summary", `Plan ${plan.data.planHash} in full`),
          h(".stack.tight", planFacts(plan.data))),
        planWarnings(plan.data),
        notes(plan.data.notes),
      ],
      shownManifest && [
        caveat,
        h(".row",
          plan.data && button(label, begin, { class: "primary", off: off || start.busy }),
          copyButton("Copy manifest", shownManifest)),
      ]),
    shownManifest &&
      h("pre.manifest", { tabindex: 0, role: "region", "aria-label": "Manifest" }, visibleLines(shownManifest)));
}
