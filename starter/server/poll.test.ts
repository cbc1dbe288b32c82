/** The real class, gateway and page's client on a simulated cluster, where processes crash and lines break. */
import { simulate } from "kvorum/testing";
import { expect, test } from "vitest";
import { createApp, keyspaces } from "./app.ts";

test(
  "calls made offline take effect once and in order, and votes stay secret",
  { timeout: 60_000 },
  async () => {
    await simulate({ keyspaces, seeds: 3 }, async ({ spawn, visit, always, until }) => {
      const servers = ["first", "second"].map((name) =>
        spawn(name, async (db) => {
          // Lost leases are expected here.
          await db.polls.serve({ onError: () => {} });
          return createApp(db);
        }),
      );
      const ada = visit("ada", servers, { token: "ada's secret" });
      const bob = visit("bob", servers, { token: "bob's secret" });
      const [hers, his] = [ada.page.polls.get("lunch", "results"), bob.page.polls.get("lunch", "results")];
      his.subscribe(() => {});
      await his.call.vote("Pizza");
      // Ada does not open the poll, so she is not among those present either.
      always(
        "bob hears nothing of ada",
        () => !ada.page.visitor || !bob.frames.join().includes(ada.page.visitor),
      );

      ada.disconnect();
      // Either would fail if the first ran twice, or last.
      const calls = [hers.call.suggest("Soup"), hers.call.vote("Soup")];
      ada.restore();
      await Promise.all(calls);

      await until("bob sees her vote counted", () => his.view?.options.at(-1)?.votes === 1);
      expect(his.view?.mine).toBe("Pizza");
    });
  },
);
