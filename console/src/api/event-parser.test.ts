import { expect, test } from "vitest";
import { eventParser } from "./event-parser.ts";

test("events are the same wherever the stream is cut", () => {
  const text = 'retry: 1000\n\nevent: change\nid: A\ndata: {"key":"a: b"}\n\n: alive\n\ndata: 2\n\ndata: 3\n';
  for (let cut = 0; cut <= text.length; cut++)
    expect([text.slice(0, cut), text.slice(cut)].flatMap(eventParser())).toEqual([
      { event: "change", id: "A", data: { key: "a: b" } },
      { event: "message", id: undefined, data: 2 },
    ]);
});
