/** A class may name the type of the client that serves it, although that type is made from the class. */
import { expectTypeOf, test } from "vitest";
import { z } from "zod";
import { counter, type Database, served, servedContext, table } from "../../entries/client.ts";

class Show {
  holds = table<{ seat: string }>();
  cache = 0;

  hold(seat: string) {
    const { db, name, send, writes } = servedContext<Db>();
    send(db.buyers, "ada").list(name);
    writes(db).sold.increment(name);
    return `${name}/${this.holds.add({ seat })}`;
  }
  async summary() {
    const { db, name } = servedContext<Db>();
    return { name, sold: await db.sold.get(name), listed: await db.buyers.get("ada").call.list(name) };
  }
}

class Buyer {
  list(show: string) {
    const { db, name, send } = servedContext<Db>();
    // @ts-expect-error -- A seat is a string.
    send(db.shows, show).hold(7);
    return [name, show];
  }
}

const keyspaces = {
  shows: served(Show, {
    schemas: { hold: z.tuple([z.string()]) },
    readOnly: ["summary"],
    transient: ["cache"],
    version: 2,
    migrations: { 2: (old) => ({ cache: Number(old.count) }) },
  }),
  buyers: served(Buyer, { methods: ["list"] }),
  sold: counter(),
};
type Db = Database<typeof keyspaces>;

test("a method that returns something from servedContext<Db>() need not declare its result", () => {
  type Calls = ReturnType<Db["shows"]["get"]>["call"];
  expectTypeOf<Calls["hold"]>().toEqualTypeOf<(seat: string) => Promise<string>>();
  expectTypeOf<Calls["summary"]>().returns.resolves.toEqualTypeOf<{
    name: string;
    sold: number;
    listed: string[];
  }>();
});
