/** Views that read the clock. */
import { expect, test } from "vitest";
import { PublicError, replicated, served, table, type TablePage } from "../../entries/client.ts";
import { gateway, paged } from "../../entries/gateway.ts";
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
  shown() {
    return { watches: this.watches };
  }
}

const keyspaces = { halls: served(Hall, { shards: 1, classes: { Watch } }) };

test.each(["unnamed", "named"])(
  "the toJSON in the %s view runs again for a new reader, and as time passes",
  (kind) =>
    simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
      await db.halls.serve();
      const app = gateway(db, {
        authenticate: ({ token }) => ({ id: token }),
        objects: {
          halls: {
            allow: () => true,
            view: (hall) => ({ watches: hall.watches }),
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
      expect(early()).toBeGreaterThanOrEqual(openedAt + 1_000);
    }),
);

let runs = 0;
/** Tells the time past the guard of `allow`, as a library may that has taken its clock beforehand. */
let present: () => Date;

class Deadline {
  at = 0;
  toJSON(): boolean {
    return Date.now() < this.at;
  }
}

class Lot {
  end = new Deadline();
  bids = 0;

  open(until: number): void {
    this.end.at = until;
  }
  bid(): void {
    this.bids++;
  }
  now(): boolean {
    runs++;
    return Date.now() < this.end.at;
  }
  date(): boolean {
    return new Date() < new Date(this.end.at);
  }
  json() {
    return { isOpen: this.end, bids: this.bids };
  }
  refusing(): boolean {
    if (this.now()) throw new PublicError("Not yet.");
    return false;
  }
  timeless(): number {
    runs++;
    return new Date(this.end.at).getUTCFullYear() + Math.floor(Math.random());
  }
  allow(): boolean {
    return present().getTime() < this.end.at;
  }
}

class Shelf extends Lot {
  ends = table<number>();

  override open(until: number): void {
    super.open(until);
    this.ends.set("a", until);
  }
  async awaiting(): Promise<boolean> {
    return (await this.ends.get("a"))! > Date.now();
  }
  async rows(): Promise<number | undefined> {
    runs++;
    return this.ends.get("a");
  }
  async list(_visitor: object, page: TablePage): Promise<boolean[]> {
    return (await this.ends.first(5, page)).map(({ value }) => Date.now() < value);
  }
  remembered(): boolean {
    return Date.now() < this.end.at;
  }
  computing(): boolean {
    return this.remembered();
  }
}

const classes = { Deadline };
const lots = {
  named: served(Shelf, { shards: 1, classes, computed: ["remembered"] }),
  single: served(Lot, { shards: 1, classes }),
  replicated: replicated(Lot, { shards: 1, classes }),
};

interface Shown {
  readonly view: unknown;
  readonly status: string;
  subscribe(listener: () => void): () => void;
}

/** Opens a view of a lot that ends after 5 s. */
const watching = (
  kind: keyof typeof lots,
  method: string,
  body: (shown: Shown, bid: () => Promise<unknown>, stop: () => void) => Promise<void>,
): Promise<void> =>
  simulate({ keyspaces: lots, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
    const Taken = Date;
    present = () => new Taken();
    await Promise.all([db.named.serve({ onError: () => undefined }), db.single.serve()]);
    const { call } = kind === "replicated" ? await db.replicated.open("a") : db[kind].get("a");
    await call.open(Date.now() + 5000);
    const [allow, view] = method === "allow" ? [method, "timeless"] : [() => true, method];
    const shown = kind === "named" ? { views: { [view]: view === "list" ? paged() : true } } : { view };
    const app = gateway(db, {
      authenticate: () => ({ id: "ada" }),
      objects: { [kind]: { allow, ...shown } } as never,
    });
    const { keyspaces } = connectPage("http://app.test/kvorum", new Network([app]).optionsFor("websocket"));
    const keyspace = (keyspaces as Record<string, { get(name: string, view?: string): Shown }>)[kind]!;
    const object = keyspace.get("a", kind === "named" ? view : undefined);
    await body(
      object,
      () => call.bid(),
      object.subscribe(() => undefined),
    );
  });

const KINDS = ["named", "single", "replicated"] as const;

test.each([
  ...KINDS.flatMap((kind) => ["now", "date", "json", "refusing"].map((method) => [kind, method] as const)),
  ...["awaiting", "list", "computing"].map((method) => ["named", method] as const),
])("the %s view %s() follows the clock", (kind, method) =>
  watching(kind, method, async (shown, bid) => {
    await sleep(2300);
    // This run may take the result of a toJSON from the last.
    await bid();
    await sleep(2000);
    expect(JSON.stringify(shown.view ?? shown.status)).toMatch(method === "refusing" ? "closed" : "true");
    await sleep(1900);
    expect([shown.status, JSON.stringify(shown.view)]).toEqual(["live", expect.stringContaining("false")]);
  }),
);

test.each(KINDS)("a %s view runs once a second, and only while it is watched", (kind) =>
  watching(kind, "now", async (_shown, _bid, stop) => {
    await sleep(1500);
    runs = 0;
    await sleep(10_000);
    expect(runs).toBeOneOf([9, 10]);
    stop();
    // An owner notices only after two heartbeats that a gateway no longer asks.
    await sleep(15_000);
    runs = 0;
    await sleep(10_000);
    expect(runs).toBe(0);
  }),
);

test.each([...KINDS.map((kind) => [kind, "timeless"] as const), ["named", "rows"] as const])(
  "the %s view %s() reads no clock, and does not run again",
  (kind, method) => {
    runs = 0;
    return watching(kind, method, async (shown) => {
      await sleep(20_000);
      expect([shown.status, runs]).toEqual(["live", 1]);
    });
  },
);

test.each(KINDS)("an allow that finds a clock is asked again for a %s view", (kind) =>
  watching(kind, "allow", async (shown) => {
    await sleep(1000);
    expect(shown.status).toBe("live");
    await sleep(7000);
    expect(shown.status).toBe("closed");
  }),
);
