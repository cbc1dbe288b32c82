/**
 * Keeps the target equal to a Redis that is in use:
 *
 *   subscribe → reconcile → follow → switch: set expiries, compare
 *                   ↑ ← a gap ←┘↑ ← still written to ←┘
 *
 * A notification only says which key to read again, and one key is never copied twice at a time. So neither order nor repetition matters.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { CliError } from "../failure.ts";
import type { Changes } from "./changes.ts";
import { compare } from "./comparison.ts";
import { type Item, quoted } from "./items.ts";
import { headsOf, readKeys, scan } from "./reading.ts";
import { Findings } from "./report.ts";
import type { Server } from "./server.ts";
import type { State } from "./state.ts";
import { type Transfer, verdict } from "./transfer.ts";
import { write } from "./writing.ts";

const IDLE_MS = 20;
const INSPECT_MS = 500;
/** A switch begins only if nobody has written for so long. */
const QUIET_MS = 500;

export class Mirror {
  readonly #redis: Server;
  readonly #match: string;
  readonly #transfer: Transfer;
  readonly #state: State;
  readonly #changes: Changes;

  constructor(redis: Server, match: string, transfer: Transfer, state: State, changes: Changes) {
    this.#redis = redis;
    this.#match = match;
    this.#transfer = transfer;
    this.#state = state;
    this.#changes = changes;
  }

  /** Until a switch succeeds. Returns the verdict of its comparison. */
  async run(compares: boolean): Promise<string> {
    const [changes, transfer] = [this.#changes, this.#transfer];
    await changes.barrier();
    await this.#reconcile();
    for (;;) {
      await this.#follow();
      const result = await this.#switch(compares);
      if (result !== null) return result;
      const why = changes.gap ?? `Redis is still written to, last at ${quoted(changes.lastWritten)}`;
      transfer.report.say(`not switched: ${why}`);
      this.#state.answer(
        new CliError(`not switched: ${why}`, "The import goes on. Stop all writers, and switch again."),
      );
      if (!transfer.holdsExpiry) changes.gap ??= "expiries are taken back";
      transfer.holdsExpiry = true;
    }
  }

  /** Until a switch is wanted. */
  async #follow(): Promise<void> {
    const changes = this.#changes;
    const { report } = this.#transfer;
    for (let announced = false; ;) {
      await changes.barrier();
      if (changes.gap !== null) {
        report.say(`${changes.gap}: looking for differences`);
        await this.#reconcile();
        announced = false;
        continue;
      }
      await this.#catchUp();
      if (this.#state.switchWanted) return;
      if (!announced)
        report.say(
          `following changes. To finish, stop the writers and run: kvorum import --switch --state ${this.#state.folder}`,
        );
      announced = true;
      for (
        const until = performance.now() + INSPECT_MS;
        performance.now() < until && !this.#state.switchWanted;
      ) {
        report.progress(`following: ${changes.writes} changes seen, ${changes.waiting} keys behind`);
        await (changes.waiting === 0 ? sleep(IDLE_MS) : this.#refresh(changes.take()));
      }
    }
  }

  /** Null: the source has not kept still. */
  async #switch(compares: boolean): Promise<string | null> {
    const [changes, transfer] = [this.#changes, this.#transfer];
    await changes.barrier();
    const { writes } = changes;
    const keptStill = async (): Promise<boolean> => {
      await changes.barrier();
      await this.#catchUp();
      return changes.gap === null && changes.writes === writes;
    };
    await sleep(QUIET_MS);
    if (!(await keptStill())) return null;
    transfer.holdsExpiry = false;
    await transfer.copyLibraries();
    await this.#setExpiries();
    if (!(await keptStill())) return null;
    if (!compares) return "not compared";
    const differences = new Findings(transfer.report, "differs:");
    const compared = await transfer.compareAll(differences);
    for await (const keys of this.#leftOver()) {
      // Some have only just expired there.
      await keptStill();
      for (const { key } of await headsOf(transfer.target, keys))
        differences.add(key, "deleted at the source");
    }
    return (await keptStill()) ? verdict(compared, differences) : null;
  }

  async #setExpiries(): Promise<void> {
    const { target, choices, owned } = this.#transfer;
    for await (const keys of this.#pass("setting expiries")) {
      const heads = (await headsOf(this.#redis, keys)).filter(({ key }) => owned.has(choices.prefix + key));
      await write(
        target,
        heads.flatMap(({ key, expiresAt }) =>
          expiresAt === null ? [] : [["PEXPIREAT", choices.prefix + key, expiresAt]],
        ),
      );
      // Deliveries and acknowledgements send no notification.
      await this.#repair(heads.filter(({ type }) => type === "stream").map(({ key }) => key));
    }
  }

  /** Writes only what is missing or different, and deletes what has gone. */
  async #reconcile(): Promise<void> {
    const fresh = this.#transfer.owned.size === 0;
    this.#changes.gap = null;
    for await (const keys of this.#pass(fresh ? "copying" : "reconciling")) {
      await this.#repair(keys);
      await this.#refresh(this.#changes.take());
    }
    if (!fresh) for await (const keys of this.#leftOver()) await this.#delete(keys);
  }

  async *#pass(doing: string): AsyncGenerator<string[]> {
    const count = this.#transfer.report.counter(doing, Number(await this.#redis.link.call("DBSIZE")));
    for await (const keys of scan(this.#redis, this.#match)) {
      yield keys;
      count(keys.length);
    }
  }

  async #repair(keys: readonly string[]): Promise<void> {
    const transfer = this.#transfer;
    const { prefix } = transfer.choices;
    const known = keys.filter((key) => transfer.owned.has(prefix + key));
    const equal = new Set<string>();
    for await (const batch of compare(transfer.adapted(readKeys(this.#redis, known)), transfer.target))
      for (const [key, difference] of batch) if (difference === null) equal.add(key);
    await this.#refresh(keys.filter((key) => !equal.has(prefix + key)));
  }

  /** With those that wait now. */
  async #catchUp(): Promise<void> {
    for (let left = this.#changes.waiting; left > 0;) {
      this.#transfer.report.progress(`catching up: ${this.#changes.waiting} keys behind`);
      const keys = this.#changes.take();
      left -= keys.length;
      await this.#refresh(keys);
    }
  }

  async #refresh(keys: readonly string[]): Promise<void> {
    if (keys.length === 0) return;
    const { choices, owned } = this.#transfer;
    const gone = new Set(keys);
    async function* noted(items: AsyncIterable<Item>): AsyncGenerator<Item> {
      for await (const item of items) {
        gone.delete(item.key);
        yield item;
      }
    }
    await this.#transfer.copy(noted(readKeys(this.#redis, keys)));
    await this.#delete([...gone].map((key) => choices.prefix + key).filter((key) => owned.has(key)));
  }

  /** Owned keys that the target has and the source has not. */
  async *#leftOver(): AsyncGenerator<string[]> {
    const { choices, owned, report, target } = this.#transfer;
    const count = report.counter("looking for deleted keys", owned.size);
    for await (const keys of this.#state.keys()) {
      const atSource = await this.#redis.link.exist(keys.map((key) => key.slice(choices.prefix.length)));
      const gone = keys.filter((_, at) => !atSource[at]!);
      const atTarget = await target.link.exist(gone);
      if (atTarget.includes(true)) yield gone.filter((_, at) => atTarget[at]!);
      count(keys.length);
    }
  }

  async #delete(keys: readonly string[]): Promise<void> {
    if (keys.length === 0) return;
    // If Redis has come back empty, these are the only copies.
    await this.#changes.inspect();
    await write(
      this.#transfer.target,
      keys.map((key) => ["UNLINK", key]),
    );
  }
}
