/** The code of docs/guides/presence.md. */
import { readFileSync } from "node:fs";
import { context, PublicError, served } from "kvorum-client";
import { gateway } from "kvorum-client/gateway";
import { simulate } from "kvorum/testing";
import { expect, test } from "vitest";
import { z } from "zod";

const plainText = (path: string): string =>
  readFileSync(new URL(path, import.meta.url), "utf8").replace(/\s+/g, " ");

test("every code block of the guide is in this file", () => {
  const blocks = [...plainText("../../../docs/guides/presence.md").matchAll(/```ts (.*?)```/g)];
  expect(blocks.map(([, block]) => plainText(import.meta.url).includes(block!))).toEqual([true, true]);
});

class Board {
  visits = new Map<string, string>();

  enter(visit: string) {
    const { id } = context().caller!;
    if (new Set([id, ...this.visits.values()]).size > 2) throw new PublicError("The board is full.");
    this.visits.set(visit, id);
  }
  exit(visit: string) {
    this.visits.delete(visit);
  }
  people() {
    return new Set(this.visits.values());
  }
}

const authenticate = ({ token }: { token: string }) => ({ id: token, name: token.toUpperCase() });

test("the board shows names and cursors, and has room for two", () =>
  simulate(
    { keyspaces: { boards: served(Board, { shards: 1 }) }, seed: 1, faults: [], nodes: 1 },
    async ({ spawn, visit, until }) => {
      const server = spawn("server", async (db) => {
        await db.boards.serve();
        const app = gateway(db, {
          authenticate,
          objects: {
            boards: {
              allow: () => true,
              views: { people: true },
              presence: {
                views: ["people"],
                show: ({ name }) => ({ name }),
                state: z.object({ x: z.number(), y: z.number() }),
                events: z.string().max(8),
                join: "enter",
                leave: "exit",
              },
            },
          },
        });
        return app;
      });
      const boardOf = (token: string) => visit(token, server, { token }).page.boards.get("plan", "people");
      const [ada, bob] = [boardOf("ada"), boardOf("bob")];
      for (const board of [ada, bob]) board.subscribe(() => undefined);
      ada.announce({ x: 1, y: 2 });
      await until("bob sees her cursor", () =>
        bob.present.some(({ visitor, state }) => visitor.name === "ADA" && state?.x === 1),
      );
      await expect(boardOf("cy").read()).rejects.toThrow("The board is full.");
    },
  ));
