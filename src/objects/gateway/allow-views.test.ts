/** `allow` decides for each named view. */
import { expect, test } from "vitest";
import { extent } from "../../../test/extent.ts";
import { served } from "../../entries/client.ts";
import { gateway } from "../../entries/gateway.ts";
import { simulate } from "../../entries/testing.ts";

class Venue {
  staff = "ada";

  allow({ id }: { id: string }, method: string | undefined, view: string | undefined): boolean {
    return method === undefined && (view !== "report" || id === this.staff);
  }
  appoint(id: string): void {
    this.staff = id;
  }
  programme(): string {
    return `chosen by ${this.staff}`;
  }
  report(): string {
    return `revenue for ${this.staff}`;
  }
}

const keyspaces = { plain: served(Venue), present: served(Venue), outside: served(Venue) };

test("a view for staff reaches nobody else, under faults, while a public one goes on", () =>
  simulate({ keyspaces, seeds: extent({ gate: 1, soak: 10 }) }, async ({ db, spawn, visit, until }) => {
    const server = spawn("server", async (own) => {
      for (const each of [own.plain, own.present, own.outside]) await each.serve({ onError: () => {} });
      const views = { programme: true, report: true } as const;
      return gateway(own, {
        authenticate: ({ token }) => ({ id: token }),
        onError: () => {},
        objects: {
          plain: { views, allow: "allow" },
          present: { views, allow: "allow", presence: { views: ["programme", "report"] } },
          outside: { views, allow: ({ id }, _name, _method, view) => view !== "report" || id === "ada" },
        },
      });
    });
    const [ada, bob] = [visit("ada", server, { token: "ada" }), visit("bob", server, { token: "bob" })];
    for (const name of ["outside", "plain", "present"] as const) {
      const [ofAda, ofBob] = [ada.page[name as "plain"], bob.page[name as "plain"]];
      const [hers, his, open] = [
        ofAda.get("a", "report"),
        ofBob.get("a", "report"),
        ofAda.get("a", "programme"),
      ];
      for (const each of [hers, his, open]) each.subscribe(() => {});
      await until("only ada has the report", () => hers.view && his.error?.code === "forbidden");
      if (name === "outside") continue;
      await db[name].get("a").call.appoint("bob");
      await until("only bob has the report", () => his.view && hers.error?.code === "forbidden");
      await until("ada still has the programme", () => open.view === "chosen by bob");
    }
    expect(JSON.stringify(bob.received)).not.toContain("revenue for ada");
    expect(JSON.stringify(ada.received)).not.toContain("revenue for bob");
  }));
