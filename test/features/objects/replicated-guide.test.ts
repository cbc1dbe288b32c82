/** The code of docs/guides/replicated-classes.md, on a real node. */
import { EventEmitter } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import {
  connect,
  context,
  createNode,
  createTestEnvironment,
  replicated,
} from "../../../src/entries/index.ts";

const PAGE = readFileSync(new URL("../../../docs/guides/replicated-classes.md", import.meta.url), "utf8");

class Board {
  items: string[] = [];

  add(text: string): number {
    return this.items.push(text);
  }
}

test("every code block of the guide is in this file", () => {
  const plain = (code: string): string => code.replace(/\s+/g, " ");
  const here = plain(readFileSync(new URL(import.meta.url), "utf8"));
  const blocks = [...PAGE.matchAll(/^```ts\n([^]*?)^```/gm)].map(([, block]) => plain(block!));
  expect(blocks).toHaveLength(4);
  expect(blocks.filter((block) => !here.includes(block))).toEqual([]);
});

test("the lobby", async () => {
  const environment = await createTestEnvironment();
  onTestFinished(() => environment.close());
  const source = /^```js\nimport .*\n([^]*?)^```/m.exec(PAGE)![1]!;
  // oxlint-disable-next-line typescript/no-implied-eval -- The program is the page's.
  const program = new Function(
    "{ connect, context, replicated, process, console }",
    `return (async () => { ${source} })()`,
  );
  const run = async (name: string) => {
    const lines: string[] = [];
    const process = Object.assign(new EventEmitter(), { argv: ["node", "lobby.mjs", name] });
    const console = { log: (...words: unknown[]) => lines.push(words.join(" ")) };
    const connect = (_url: string, options: object) => environment.connect(options);
    await program({ connect, context, replicated, process, console });
    return { lines, process };
  };
  const [ada, bob, cy] = [await run("ada"), await run("bob"), await run("cy")];
  expect(cy.lines).toEqual([expect.stringMatching(/^ada, bob, cy \(\w+ begins\)$/), "seat 3"]);
  await expect.poll(() => ada.lines.at(-1)).toBe(cy.lines[0]);
  await expect(run("dan")).rejects.toThrow("The lobby is full.");
  bob.process.emit("SIGINT");
  await expect.poll(() => ada.lines.at(-1)).toBe("ada, cy (waiting)");
});

test("calls, reads and a new version", async () => {
  const environment = await createTestEnvironment();
  onTestFinished(() => environment.close());
  const db = await environment.connect({ keyspaces: { boards: replicated(Board, { shards: 1 }) } });
  const board = await db.boards.open("shopping", { onError: () => undefined });
  const [first, second] = await Promise.all([board.call.add("milk"), board.call.add("tea")]);
  const { items } = await board.sync();
  expect([first, second, items]).toEqual([1, 2, ["milk", "tea"]]);
  const added = board.optimistic.add("jam"); // board.state shows it already
  await added;

  class BoardV2 {
    items: { text: string; done: boolean }[] = [];

    add(text: string): number {
      return this.items.push({ text, done: false });
    }
  }

  const boards = replicated(BoardV2, {
    version: 2,
    migrations: { 2: (old: Board) => ({ items: old.items.map((text) => ({ text, done: false })) }) },
    previous: replicated(Board),
  });
  const next = await (await environment.connect({ keyspaces: { boards } })).boards.open("shopping");
  expect(next.state.items[2]).toEqual({ text: "jam", done: false });
  await expect(board.call.add("late")).rejects.toMatchObject({ code: "outdated" });
});

test("an open copy goes back to what a backup had", async () => {
  const root = mkdtempSync(join(tmpdir(), "kvorum-objects-"));
  const node = await createNode({ dataDir: join(root, "node"), respPort: 0, httpPort: 0, defaultShards: 1 });
  await node.ready();
  const keyspaces = { boards: replicated(Board, { shards: 1 }) };
  const db = await connect(`kvorum://${node.addresses.resp}`, { keyspaces, ensure: true });
  onTestFinished(async () => {
    db.close();
    await node.close();
    rmSync(root, { recursive: true });
  });
  const cli = async (...words: string[]): Promise<void> => {
    const { run, err } = fakeProcess({ env: { KVORUM_URL: node.addresses.http! } });
    if ((await run(...words)) !== 0) throw new Error(err());
  };
  const writer = await db.boards.open("shopping");
  await writer.call.add("in the snapshot");
  await writer.close();
  const board = await db.boards.open("shopping", { onError: () => undefined });
  await board.call.add("in the log");
  await cli("backup", join(root, "backups"));
  await board.call.add("lost");
  await cli("keyspace", "drop", "boards", "--yes");
  await expect.poll(() => board.error).toMatchObject({ code: "unknown-keyspace" });

  await cli("restore", join(root, "backups"));
  await expect
    .poll(() => [board.error, board.state.items])
    .toEqual([null, ["in the snapshot", "in the log"]]);
  expect(await board.call.add("after")).toBe(3);
});
