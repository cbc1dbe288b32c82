/** Views whose instances read the clock. */
import { expect, test } from "vitest";
import { served } from "../../entries/client.ts";
import { gateway } from "../../entries/gateway.ts";
import { connectPage } from "../../entries/page.ts";
import { simulate } from "../../entries/testing.ts";
import { Network } from "./network.testkit.ts";

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));

class Watch {
  toJSON(): number {
    return Date.now();
  }
}

class Hall {
  watches = [new Watch()];
  visits = 0;
  visit(): void {
    this.visits++;
  }
  shown() {
    return { watches: this.watches, visits: this.visits };
  }
}

const keyspaces = { halls: served(Hall, { shards: 1, classes: { Watch } }) };

test.each(["unnamed", "named"])(
  "the toJSON in the %s view runs again for a new reader, and with a later change",
  (kind) =>
    simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
      await db.halls.serve();
      const app = gateway(db, {
        authenticate: ({ token }) => ({ id: token }),
        objects: {
          halls: {
            allow: () => true,
            view: (hall) => ({ watches: hall.watches, visits: hall.visits }),
            views: { shown: true },
          },
        },
      });
      const open = async (token: string) => {
        const options = { ...new Network([app]).optionsFor("websocket"), token };
        const { halls } = connectPage<typeof app>("http://app.test/kvorum", options);
        const hall = kind === "named" ? halls.get("a", "shown") : halls.get("a");
        hall.subscribe(() => undefined);
        await hall.read();
        return () => hall.view!.watches[0];
      };
      const early = await open("ada");
      await sleep(100);
      const openedAt = Date.now();
      expect((await open("bob"))()).toBeGreaterThanOrEqual(openedAt);
      await sleep(2_000);
      await db.halls.get("a").call.visit();
      await sleep(200);
      expect(early()).toBeGreaterThanOrEqual(openedAt + 2_000);
    }),
);
