import { expect, test } from "vitest";
import type { RestoreCommand } from "./command-types.ts";
import { changeRestoring } from "./restoring.ts";
import { type Catalog, type CatalogKeyspace, EMPTY_CATALOG } from "./state.ts";

/** `RUN close|open PREFIX[,PREFIX] [after RUN[,RUN]]`. With `after`, it is a claim. The run `-` has no owner. */
function commandOf(line: string): RestoreCommand {
  const [id, verb, prefixes, after, earlier] = line.split(" ") as [string, string, string, string?, string?];
  return {
    type: verb === "close" ? "restore-close" : "restore-open",
    keys: prefixes.split(",").map((prefix) => ({
      keyspace: "p",
      prefix,
      ...(id !== "-" && { owner: { id, command: "", backup: "", time: 0, startedAt: 0 } }),
      ...(after !== undefined && { succeeds: earlier?.split(",") ?? [] }),
    })),
  };
}

test.each<[title: string, lines: string[], closed: string[]]>([
  ["runs on different keys go on side by side", ["A close a after", "B close b after", "A open a"], ["b B"]],
  ["so does a smaller one", ["A close a after", "A2 close a1 after A", "A2 open a1"], ["a A"]],
  ["whose keys the larger does not open", ["A close a after", "B close a1 after A", "A open a"], ["a1 B"]],
  ["of two first claims, one holds", ["A close a after", "! B close a after"], ["a A"]],
  ["a claim can be repeated", ["A close a after", "B close a after A", "B close a after A"], ["a B"]],
  ["so can an opening", ["A close a after", "A open a", "B close a after", "A open a"], ["a B"]],
  [
    "a run that is taken over neither closes nor opens",
    ["A close a after", "B close a after A", "! A close a", "! A close a after", "! A open a"],
    ["a B"],
  ],
  ["also after the other has ended", ["A close a after", "B close a after A", "B open a", "! A close a"], []],
  [
    "a run that loses some keys leaves the others closed",
    ["A close a,b after", "B close a after A", "B open a", "! A open a,b"],
    ["b A stopped"],
  ],
  ["the operator's opening stops a run", ["A close a,b after", "- open a", "! A open b"], ["b A stopped"]],
  ["so does a command without an owner", ["A close a after", "- close a", "! A open a"], ["a -"]],
  [
    "keys that were opened meanwhile are not continued",
    ["A close a after", "- open a", "! B close a after A"],
    [],
  ],
  [
    "a claim that arrives after its run has ended closes nothing",
    ["A close a after", "A open a", "! A close a after"],
    [],
  ],
])("%s", (_, lines, closed) => {
  let catalog: Catalog = { ...EMPTY_CATALOG, keyspaces: [{ name: "p" } as CatalogKeyspace] };
  // A line with "!" is refused.
  for (const line of lines) {
    const outcome = changeRestoring(catalog, commandOf(line.replace("! ", "")));
    expect([line, "code" in outcome && outcome.code]).toEqual([line, line.startsWith("!") && "fenced"]);
    if ("changes" in outcome) catalog = { ...catalog, ...outcome.changes };
  }
  const left = catalog.restoring!.map(
    ({ prefix, owner, isStopped }) => `${prefix} ${owner?.id ?? "-"}${isStopped ? " stopped" : ""}`,
  );
  expect(left).toEqual(closed);
});
