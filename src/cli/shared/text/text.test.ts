import { describe, expect, it } from "vitest";
import { plural } from "../../../core/text/plural.ts";
import { nearest } from "./suggest.ts";
import { createStyle, wantsColour } from "./style.ts";
import { table } from "./table.ts";
import { waitingLine } from "../progress/waiting.ts";
import { cut, width } from "./width.ts";

const plain = createStyle(false);
const colour = createStyle(true);

describe("tables", () => {
  it("align left and right, and end lines without blanks", () => {
    const text = table(
      [{ title: "NODE" }, { title: "LAG", align: "right" }, { title: "NOTE" }],
      [
        ["n1", "0", ""],
        ["longer", "1234", "slow"],
      ],
      plain,
    );
    expect(text).toBe(["NODE     LAG  NOTE", "n1         0", "longer  1234  slow", ""].join("\n"));
  });

  it("align coloured cells by what is seen of them", () => {
    const text = table(
      [{ title: "A" }, { title: "B" }],
      [
        [colour.red("xx"), "1"],
        ["y", "2"],
      ],
      plain,
    );
    expect(text.split("\n")[1]).toBe("\u001b[31mxx\u001b[39m  1");
    expect(text.split("\n")[2]).toBe("y   2");
    expect(width(colour.bold("…é"))).toBe(2);
  });

  it("line up with wide characters, emoji and combining accents", () => {
    const rows = ["日本語", "한글", "👨‍👩‍👧", "e\u0301"].map((name) => [name, "1"]);
    expect(table(["A", "B"], rows, plain)).toBe(
      "A       B\n日本語  1\n한글    1\n👨‍👩‍👧      1\ne\u0301       1\n",
    );
  });

  it("show only the header when there are no rows", () => {
    expect(table([{ title: "NODE" }], [], plain)).toBe("NODE\n");
  });
});

it.each([
  [true, {}, true],
  [false, {}, false],
  [true, { NO_COLOR: "1" }, false],
  [true, { NO_COLOR: "" }, true],
  [true, { TERM: "dumb" }, false],
  [false, { FORCE_COLOR: "1" }, true],
  [true, { FORCE_COLOR: "0" }, false],
  [false, { FORCE_COLOR: "1", NO_COLOR: "1" }, false],
])("colours on a terminal %s with %j: %s", (isTTY, env, expected) =>
  expect(wantsColour(isTTY, env)).toBe(expected),
);

it.each([
  ["abcdef", "abcdef"],
  ["abcdefg", "abcde…"],
  ["日本語です", "日本…"],
  ["abc𠮷𠮷", "abc𠮷…"],
])("%s in six columns is %s", (text, short) => expect(cut(text, 6)).toBe(short));

it("counts in words", () => {
  expect([plural(1, "shard"), plural(0, "shard")]).toEqual(["1 shard", "0 shards"]);
});

it.each([
  ["respport", "respPort"],
  ["staus", "status"],
  ["completely-different", null],
])("for %s suggests %s", (word, near) => expect(nearest(word, ["respPort", "status", "name"])).toBe(near));

describe("the waiting line", () => {
  function scene(isTTY: boolean) {
    const printed: string[] = [];
    let time = 0;
    const line = waitingLine(
      { write: (text) => printed.push(String(text)), isTTY, columns: 60, rows: 24 },
      plain,
      () => time,
    );
    return { printed, line, at: (ms: number) => (time = ms) };
  }

  it("stays silent at first, then shows what it waits for and for how long", () => {
    const { printed, line, at } = scene(false);
    line.update("a quorum");
    at(300);
    line.update("a quorum");
    expect(printed).toEqual([]);
    at(500);
    line.update("a quorum");
    expect(printed).toEqual(["waiting for a quorum (500 ms)\n"]);
  });

  it("in a file repeats itself every five seconds, and tells a new reason sooner", () => {
    const { printed, line, at } = scene(false);
    for (let ms = 500; ms < 12_000; ms += 100) {
      at(ms);
      line.update(ms < 2_000 ? "a" : "b");
    }
    expect(printed.map((text) => text.trim())).toEqual([
      "waiting for a (500 ms)",
      "waiting for b (2 s)",
      "waiting for b (7 s)",
    ]);
  });

  it("on a terminal is redrawn in place, never longer than the line, and removed", () => {
    const { printed, line, at } = scene(true);
    at(1_000);
    line.update("x".repeat(100));
    expect(width(printed[0]!.replace("\r", "").replace("\u001b[K", ""))).toBeLessThan(60);
    expect(printed[0]).toMatch(/^\rwaiting for x+… \(1 s\)/);
    line.update("x".repeat(100));
    expect(printed).toHaveLength(1);
    line.clear();
    expect(printed[1]).toBe("\r\u001b[K");
  });
});
