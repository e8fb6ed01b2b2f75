// Views describe elements with h(), and patch() changes only what differs. So focus, scroll and selected text survive
// each refresh. Strings always become text nodes: nothing here can turn a record into HTML.

const flatten = (children) => children.flat(Infinity).filter((child) => child || child === 0);

/** An element, such as h("a.button.primary", { href }, "Open"). The attributes are optional. */
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const props = children[0]?.constructor === Object && !children[0].tag ? { ...children.shift() } : {};
  props.class = flatten([classes, props.class]).join(" ") || null;
  return { tag: tag || "div", props, children: flatten(children), id: `${tag}.${classes[0]}.${props.key}` };
}

export function patch(parent, children) {
  const unused = new Map();
  for (const node of parent.childNodes) {
    const id = node.described?.id;
    unused.set(id, unused.get(id) ?? []).get(id).push(node);
  }
  const nodes = children.map((child) => unused.get(child.id)?.shift() ?? create(child));
  for (const left of unused.values()) left.forEach((node) => node.remove());
  let next = parent.firstChild;
  nodes.forEach((node, index) => {
    if (node === next) next = node.nextSibling;
    else parent.insertBefore(node, next);
    update(node, children[index]);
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
