import { expect, test } from "vitest";
import { ConsoleSessions, SESSION_MS, UNLOCK_MS } from "./console-sessions.ts";
import type { ConsoleSettings } from "../../options/console.ts";
import { RECHECK_MS, Tickets } from "../../security/console-tickets.ts";

const ADA = { user: "ada", credential: 1 };

class Cluster {
  now = 0;
  readonly cutOff = new Set<ConsoleSessions>();
  readonly sent: unknown[] = [];
  readonly #nodes = new Map<ConsoleSessions, Tickets>();

  start(mode: ConsoleSettings["mode"] = "on"): ConsoleSessions {
    const tickets = new Tickets(() => this.now);
    const node = new ConsoleSessions(tickets, mode);
    this.#nodes.set(node, tickets);
    tickets.exchange = (message) => {
      this.sent.push(message);
      return [...this.#nodes].map(async ([other, theirs]) =>
        this.cutOff.has(node) || this.cutOff.has(other) ? null : theirs.answer(message),
      );
    };
    return node;
  }
}

async function shown(node: ConsoleSessions, token: string): Promise<string> {
  await node.fetch(token);
  return `${node.principal(token)?.user ?? "nobody"} ${node.writes(token)}`;
}

test("an unlock expires, and later so does the session", async () => {
  const cluster = new Cluster();
  const node = cluster.start();
  const token = await node.allowWrites(node.open(ADA, "laptop"), true);
  cluster.now = UNLOCK_MS - 1;
  expect(await shown(node, token)).toBe("ada allowed");
  cluster.now = UNLOCK_MS;
  expect(await shown(node, token)).toBe("ada locked");
  cluster.now = SESSION_MS;
  expect(await shown(node, token)).toBe("nobody locked");
});

test("a token works at later nodes of its cluster, under their mode, even without its issuer", async () => {
  const cluster = new Cluster();
  const [first] = [cluster.start(), cluster.start()];
  const token = await first.allowWrites(first.open(ADA, "laptop"), true);
  cluster.cutOff.add(first);
  expect(await shown(cluster.start(), token)).toBe("ada allowed");
  expect(await shown(cluster.start("read-only"), token)).toBe("ada never");
  expect(await shown(cluster.start("off"), token)).toBe("nobody never");
  expect(await shown(new Cluster().start(), token)).toBe("nobody locked");
  for (const part of token.split(".")) expect(JSON.stringify(cluster.sent)).not.toContain(part);
});

test("locking and logging out reach all nodes, and later one that was cut off", async () => {
  const cluster = new Cluster();
  const [absent, first, second] = [cluster.start(), cluster.start(), cluster.start()];
  const token = await first.allowWrites(first.open(ADA, "laptop"), true);
  cluster.cutOff.add(absent);
  await second.allowWrites(token, false);
  expect(await shown(first, token)).toBe("ada locked");
  await second.close(token);
  expect(await shown(first, token)).toBe("nobody locked");
  expect(await shown(absent, token)).toBe("ada allowed");
  cluster.cutOff.clear();
  expect(await shown(cluster.start(), token)).toBe("nobody locked");
  cluster.now += RECHECK_MS;
  await expect.poll(() => shown(absent, token)).toBe("nobody locked");
});

test("an unlock and a program's token belong to their session", async () => {
  const cluster = new Cluster();
  const [node, readOnly] = [cluster.start(), cluster.start("read-only")];
  const [one, other] = [node.open(ADA, "laptop"), node.open(ADA, "laptop")];
  expect(await shown(node, (await node.allowWrites(one, true)).replace(one, other))).toBe("ada locked");
  const program = node.forProgram(one);
  expect(await shown(readOnly, program)).toBe("ada allowed");
  await node.close(one);
  expect(readOnly.principal(program)).toBeNull();
});

test("a logout ends all sessions of its browser, also at a node that missed it, and no others", async () => {
  const cluster = new Cluster();
  const [absent, first, second] = [cluster.start(), cluster.start(), cluster.start()];
  const [tab, otherTab] = [first.open(ADA, "laptop"), second.open({ user: "bob", credential: 1 }, "laptop")];
  const elsewhere = first.open(ADA, "phone");
  expect(await second.browserFor("laptop")).toBe("laptop");
  cluster.cutOff.add(absent);
  await first.close(tab);
  cluster.cutOff.clear();
  for (const node of [second, cluster.start()]) {
    expect(await shown(node, otherTab)).toBe("nobody locked");
    expect(await shown(node, elsewhere)).toBe("ada locked");
  }
  await expect.poll(() => shown(absent, otherTab)).toBe("nobody locked");
  const next = first.open(ADA, await first.browserFor("laptop"));
  expect(await shown(second, next)).toBe("ada locked");
});

test("unknown tokens cause a bounded number of lookups at a time", async () => {
  const cluster = new Cluster();
  const node = cluster.start();
  await Promise.all(Array.from({ length: 1000 }, (_, i) => node.close(`unknown-${i}`)));
  expect(cluster.sent).toHaveLength(64);
});
