// The Markdown of Sluice's manual, as elements: headings, paragraphs, lists, tables, code and links.

import { h } from "./dom.js";
import { address } from "./state.js";

const INLINE = /(`[^`]+`|\[[^\]]+\]\([^)]+\)|\*\*[^*]+\*\*|\*[^*\s][^*`]*\*)/;
const ITEM = /^(-|\d+\.) /;
const INCLUDED = /^(runbooks|troubleshooting)\//;

export const anchorOf = (heading) => heading.toLowerCase().replace(/[^\w -]/g, "").replaceAll(" ", "-");
export const manualAddress = (page, section) => address(["manual", ...page.split("/")], { section });

/** A link in `page`. One to a page that the dashboard doesn't have names that page's file instead. */
function link(text, target, page) {
  const { origin, pathname, hash } = new URL(target, `${location.origin}/docs/${page}`);
  const file = pathname.replace("/docs/", "");
  const isOwn = origin === location.origin;
  if (isOwn && INCLUDED.test(file)) return h("a", { href: manualAddress(file, hash.slice(1)) }, text);
  return [text, h("span.soft.small", ` (${isOwn ? pathname.slice(1) : target})`)];
}

/** One line of `page`. */
export const inline = (text, page) => text.split(INLINE).map((part, index) => {
  if (index % 2 === 0) return part;
  if (part[0] === "`") return h("code", part.slice(1, -1));
  if (part[0] === "*") return h(part[1] === "*" ? "b" : "em", inline(part.replace(/^\*+|\*+$/g, ""), page));
  const [, label, target] = part.match(/^\[(.+)\]\((.+)\)$/);
  return link(inline(label, page), target, page);
});

function grid([head, , ...rows], page) {
  const cells = (tag, line) => h("tr", line.split(/(?<!\\)\|/).slice(1, -1)
    .map((cell) => h(tag, inline(cell.trim().replaceAll("\\|", "|"), page))));
  return h("table", h("thead", cells("th", head)), h("tbody", rows.map((line) => cells("td", line))));
}

/** All of `page`, from its lines. */
export function markdown(lines, page) {
  const blocks = [];
  let at = 0;
  const takeWhile = (belongs) => {
    const first = at++;
    while (at < lines.length && belongs(lines[at])) at++;
    return lines.slice(first, at);
  };
  while (at < lines.length) {
    const line = lines[at], heading = line.match(/^(#+) (.*)/), fence = line.indexOf("```");
    if (!line.trim()) at++;
    else if (heading) {
      at++;
      blocks.push(h(`h${heading[1].length}`, { id: anchorOf(heading[2]) }, inline(heading[2], page)));
    } else if (line.trim().startsWith("```")) {
      const code = takeWhile((next) => next.trim() !== "```").slice(1);
      at++;
      blocks.push(h("pre", { tabindex: 0 }, code.map((text) => text.slice(fence)).join("\n")));
    } else if (line.startsWith("|")) blocks.push(grid(takeWhile((next) => next.startsWith("|")), page));
    else if (ITEM.test(line)) {
      const items = takeWhile((next) => next.trim() && !next.includes("```")).join("\n").split(/\n(?=(?:-|\d+\.) )/);
      blocks.push(h(line[0] === "-" ? "ul" : "ol", { start: parseInt(line) || null },
        items.map((item) => h("li", inline(item.replace(ITEM, ""), page)))));
    } else blocks.push(h("p", inline(takeWhile((next) => next.trim() && !ITEM.test(next)).join(" "), page)));
  }
  return blocks;
}
