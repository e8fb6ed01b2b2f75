// One record, by its position. Every link to a record leads here.

import { h } from "./dom.js";
import { recordDetail } from "./records.js";
import { address, live } from "./state.js";
import { card, empty, loaded, notes, recordLink, sentence, visible } from "./widgets.js";

export function recordView(scope, topic, position) {
  const answer = live("record", { ...scope, topic, position }, 60);
  const crumb = (path, name) => [h("a.soft", { href: address(path) }, name), h("span.soft", " / ")];
  return [
    h(".row",
      h("h1", crumb(["topics"], "Topics"), crumb(["topics", topic], visible(topic)), visible(position)),
      answer.data && h("span.end.soft.small", `As ${answer.data.readAs}`)),
    loaded(answer, (data) => [
      notes(data.notes),
      data.record ? h(".card", recordDetail({ ...scope, topic }, data.record)) : missingRecord(topic, data),
    ]),
  ];
}

const missingRecord = (topic, { why, next }) => card("Record", null,
  empty("No record at this position", visible(sentence(why)),
    next && [" The next record is ", recordLink({ topic, ...next }), "."]));
