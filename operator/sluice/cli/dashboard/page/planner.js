// The steps from a form to a running ReplayJob: its manifest, the operator's plan of a dry run, and its start.

import { h } from "./dom.js";
import { planFacts, planWarnings } from "./plan.js";
import { replayAddress } from "./replays.js";
import { changing, remember, send } from "./state.js";
import { button, checkbox, copyButton, failure, notes, visibleLines } from "./widgets.js";

/** A name for a ReplayJob, from `stem` and the present time. */
export function suggestName(stem) {
  const time = new Date().toISOString().slice(0, 19).replace(/[-:]/g, "").replace("T", "-");
  return `${stem.slice(0, 40)}-${time}`.toLowerCase().match(/[a-z0-9]+/g).join("-");
}

/**
 * The state of planning `request`, which the server takes at `path`. After any change the plan has to be made again.
 * A submitted form is planned when it is drawn next, so with all that was typed, and not before it is `ready`.
 * `submit` plans it without a press of its button. Forms of one view with the same path differ in their `owner`.
 * `accept` lists the risks that the person has accepted for exactly this request.
 */
export function planner(path, request, { ready = true, submit = false, owner = "" } = {}) {
  const state = remember(`planner ${path} ${owner}`, {});
  if (state.request !== JSON.stringify(request)) {
    Object.assign(state,
      { request: JSON.stringify(request), manifest: {}, plan: {}, start: {}, agreed: false, accept: [] });
  }
  const form = { ...request, accept: state.accept };
  if (submit) state.submitted = true;
  if (state.submitted && ready) {
    const [manifest, plan] = [{}, {}];
    Object.assign(state, { submitted: false, manifest, plan, start: {}, agreed: false });
    send(manifest, `${path}manifest`, form)
      .then(() => manifest.data && send(plan, `${path}plan`, { ...form, ...manifest.data }));
  }
  state.onsubmit = changing((event) => (event.preventDefault(), (state.submitted = !state.plan.busy)));
  state.setAccepted = (risk, isAccepted) => {
    state.accept = isAccepted ? [...state.accept, risk] : state.accept.filter((other) => other !== risk);
    state.submitted = true;
  };
  state.begin = async () => {
    const { start, manifest } = state;
    await send(start, `${path}start`, { ...form, ...manifest.data });
    if (start.data) location.hash = replayAddress(start.data);
  };
  return state;
}

/** A box for each risk that refuses the plan or is accepted. Changing one plans the replay again. */
function riskBoxes({ plan, accept, setAccepted }) {
  const risks = [...new Set([...accept, ...(plan.data?.risks ?? [])])].sort();
  const box = (risk) =>
    h("div", { key: risk }, checkbox(`Accept the risk ${risk}`, accept.includes(risk), (on) => setAccepted(risk, on)));
  return risks.length > 0 && h(".stack.tight", { key: "risks", role: "group", "aria-label": "Risks" }, risks.map(box));
}

/**
 * The outcome of a planner. `figures` draws its plan, `caveat` stands above the buttons, and `off` holds the start.
 * Without a `label` for its button, there is nothing to start.
 */
export function plannerOutcome(steps, label, { figures, caveat, off }) {
  const { submitted, manifest, plan, start, begin } = steps;
  const refusal = plan.data?.refusal && { message: `Refused: ${plan.data.refusal}` };
  const isPlanning = submitted || manifest.busy || plan.busy;
  const shownManifest = label && manifest.data?.manifest;
  const errors = [manifest, plan, start].map(({ error }) => error);
  if (!isPlanning && !manifest.data && !errors.some(Boolean)) return null;
  return h(".outcome",
    h(".stack.tight",
      isPlanning && h("p.loading.soft", { role: "status" }, "The operator is planning a dry run…"),
      [...errors, refusal].map(failure),
      riskBoxes(steps),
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
          plan.data && !refusal && button(label, begin, { class: "primary", off: off || start.busy }),
          copyButton("Copy manifest", shownManifest)),
      ]),
    shownManifest &&
      h("pre.manifest", { tabindex: 0, role: "region", "aria-label": "Manifest" }, visibleLines(shownManifest)));
}
