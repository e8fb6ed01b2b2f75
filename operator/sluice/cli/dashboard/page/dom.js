// Views describe elements with h(), and patch() changes only what differs. So focus, scroll and selected text survive
// each refresh. Strings always become text nodes: nothing here can turn a record into HTML.
//
// An element is recognised by its `key`, or else by its place among the arguments of h(). A child that is left out
// (false, null) keeps its place, and a list has one place, so nothing that comes or goes displaces a field.

const isShown = (child) => child || child === 0;

/** The children that are shown, each with its identity. */
const identify = (children, path = "") => children.flatMap((child, index) => {
  if (Array.isArray(child)) return identify(child, `${path}${index}.`);
  if (!isShown(child)) return [];
  return { child, id: `${child.kind} ${child.props?.key == null ? path + index : `key ${child.props.key}`}` };
});

/** An element, such as h("a.button.primary", { href }, "Open"). The attributes are optional. */
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const props = children[0]?.constructor === Object && !children[0].tag ? { ...children.shift() } : {};
  props.class = [classes, props.class].flat(Infinity).filter(Boolean).join(" ") || null;
  return { tag: tag || "div", props, children, kind: `${tag}.${classes[0]}` };
}

export function patch(parent, children) {
  const wanted = identify(children), unused = new Map();
  for (const node of parent.childNodes) {
    if (!unused.has(node.identity)) unused.set(node.identity, []);
    unused.get(node.identity).push(node);
  }
  const nodes = wanted.map(({ child, id }) =>
    unused.get(id)?.shift() ?? Object.assign(create(child), { identity: id }));
  for (const left of unused.values()) left.forEach((node) => node.remove());
  let next = parent.firstChild;
  nodes.forEach((node, index) => {
    // A node that is moved loses the focus, so the others move around the one that has it.
    if (node === next || node.contains(document.activeElement)) next = node.nextSibling;
    else parent.insertBefore(node, next);
    update(node, wanted[index].child);
  });
}

const create = (child) => (child.tag ? document.createElement(child.tag) : document.createTextNode(""));

function update(node, child) {
  if (!child.tag) {
    if (node.data !== String(child)) node.data = child;
    return;
  }
  if (node.described === child) return;
  const before = node.described?.props ?? {};
  node.described = child;
  patch(node, child.children); // first, since a select's value needs its options
  for (const name in { ...before, ...child.props }) {
    const value = child.props[name];
    if (name === "value" || name === "checked") {
      if (node[name] !== value) node[name] = value;
    } else if (name.startsWith("on")) node[name] = value ?? null;
    else if (value === before[name] || name === "key") continue;
    else if (name === "style") node.style.cssText = value ?? ""; // the page's policy forbids the attribute
    else if (value == null || value === false) node.removeAttribute(name);
    else node.setAttribute(name, value === true ? "" : value);
  }
}
