/**
 * Keeps the target in sync with a live Redis:
 *
 *   subscribe → reconcile → follow and compare → switch: set expiries, compare the rest
 *                   ↑ ← a gap ←┘↑ ← ← still written to ←┘
 *
 * A notification only says which key to read again, and a key is never copied twice concurrently, so neither
 * order nor repetition matters.
 *
 * - Resynchronization. The import rereads both sides and writes the differences after a broken connection, after
 *   `FLUSHDB`, `FLUSHALL` or `SWAPDB`, and when more than 128 MiB of key names are waiting. It deletes only keys
 *   that it wrote.
 * - Comparison. All keys are compared before "following changes", and each again when either side reports a write
 *   to it. A change of leader in Kvorum begins that anew. Keyspaces without a log are compared at the switch. So
 *   is everything if Redis refuses `CONFIG GET` or `INFO commandstats`, or Kvorum `CLIENT TRACKING`.
 * - Memory. The names of keys that wait to be copied, compared, compared at the switch, or given their expiry take
 *   up to 128 MiB each. Beyond that, all keys are read instead.
 * - Consumer groups and libraries. Redis sends no notification when a group reads or acknowledges, or when a
 *   library is loaded. These changes are copied at the switch.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { plural } from "../../../core/text/plural.ts";
import { CliError } from "../../shared/failure.ts";
import type { Changes } from "./changes.ts";
import { ahead, BATCH_KEYS, type Item, quoted } from "./items.ts";
import { LiveComparison } from "./live-comparison.ts";
import { NameSet } from "./name-set.ts";
import { type Head, headsOf, readKeys, scan } from "./reading.ts";
import { type Counter, Findings } from "./report.ts";
import type { Server } from "./server.ts";
import type { State } from "./state.ts";
import { type Transfer, verdict } from "./transfer.ts";
import { write } from "./writing.ts";

/** Several batches, so that one is read while another is written. */
const ROUND_KEYS = 8 * BATCH_KEYS;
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
  /** Null: nothing is compared. */
  readonly #comparison: LiveComparison | null;

  constructor(
    redis: Server,
    match: string,
    transfer: Transfer,
    state: State,
    changes: Changes,
    compares: boolean,
  ) {
    this.#comparison = compares ? new LiveComparison(redis, transfer) : null;
    this.#redis = redis;
    this.#match = match;
    this.#transfer = transfer;
    this.#state = state;
    this.#changes = changes;
  }

  /** Until a switch succeeds. Returns the verdict of its comparison. */
  async run(): Promise<string> {
    const [changes, transfer] = [this.#changes, this.#transfer];
    const { holdsExpiryMs } = transfer;
    await this.#barrier();
    await this.#reconcile();
    for (;;) {
      await this.#follow();
      const result = await this.#switch();
      if (result !== null) return result;
      const why = changes.gap ?? `Redis is still written to, last at ${quoted(changes.lastWritten)}`;
      transfer.report.say(`not switched: ${why}`);
      this.#state.answer(
        new CliError(`not switched: ${why}`, "The import goes on. Stop all writers, and switch again."),
      );
      if (transfer.holdsExpiryMs === null) changes.gap ??= "expiries are taken back";
      transfer.holdsExpiryMs = holdsExpiryMs;
    }
  }

  async #barrier(): Promise<void> {
    await this.#changes.barrier();
    this.#state.remember(this.#changes.incarnation!);
  }

  /** Until a switch is wanted. */
  async #follow(): Promise<void> {
    const changes = this.#changes;
    const { report } = this.#transfer;
    for (let announced = false; ;) {
      await this.#barrier();
      if (changes.gap !== null) {
        report.say(`${changes.gap}: looking for differences`);
        await this.#reconcile();
        announced = false;
        continue;
      }
      await this.#catchUp();
      if (this.#state.switchWanted) return;
      if (await this.#compareAllIfDue()) {
        announced = false;
        continue;
      }
      if (!announced)
        report.say(
          `following changes. To finish, stop the writers and run: kvorum import --switch --state ${this.#state.folder}`,
        );
      announced = true;
      for (
        const until = performance.now() + INSPECT_MS;
        performance.now() < until && !this.#state.switchWanted;
      ) {
        report.progress(
          `following: ${plural(changes.writes, "change")} seen, ${plural(changes.waiting, "key")} behind`,
        );
        const keys = changes.take(ROUND_KEYS);
        await this.#refresh(keys);
        // Keeping up comes first.
        const hasCompared = changes.waiting < ROUND_KEYS && (await this.#comparison?.advance());
        if (keys.length === 0 && hasCompared !== true) await sleep(IDLE_MS);
      }
    }
  }

  /** Returns whether it was due. */
  async #compareAllIfDue(): Promise<boolean> {
    const comparison = this.#comparison;
    if (comparison === null || !this.#changes.isConfirmed || !(await comparison.restartIfInvalid()))
      return false;
    const count = await this.#counter("comparing");
    for await (const keys of this.#rounds()) {
      if (comparison.isInvalid) break;
      await comparison.compare(keys);
      count(keys.length);
      await this.#catchUp();
    }
    return true;
  }

  /** Returns null if the source was written to meanwhile. */
  async #switch(): Promise<string | null> {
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
    if (!changes.isConfirmed) this.#comparison?.onGap();
    transfer.holdsExpiryMs = null;
    await transfer.copyLibraries();
    await this.#setExpiries();
    if (!(await keptStill())) return null;
    if (this.#comparison === null) return "not compared";
    const differences = new Findings(transfer.report, "differs:");
    const compared = await this.#comparison.finish(differences);
    return (await keptStill()) ? verdict(compared, differences) : null;
  }

  async #setExpiries(): Promise<void> {
    const { target, choices, owned, deferred, report } = this.#transfer;
    const redis = this.#redis;
    const isListed = deferred.isComplete && this.#changes.isConfirmed;
    const batches = isListed ? deferred.batches(BATCH_KEYS) : scan(redis, this.#match);
    async function* withHeads(): AsyncGenerator<[keys: string[], heads: Head[]]> {
      for await (const batch of batches) {
        const keys = batch.filter((key) => owned.has(choices.prefix + key));
        yield [keys, await headsOf(redis, keys)];
      }
    }
    const present = new NameSet();
    const count = report.counter("setting expiries", isListed ? deferred.size : owned.size);
    for await (const [keys, heads] of ahead(withHeads())) {
      count(keys.length);
      for (const { key } of heads) present.add(key);
      const expiring = heads.filter(({ expiresAt }) => expiresAt !== null);
      this.#comparison?.onExpiring(expiring.map(({ key }) => key));
      const replies = await target.link.each(
        expiring.map(({ key, expiresAt }) => ["PEXPIREAT", choices.prefix + key, expiresAt!]),
      );
      const unset = expiring.filter((_, at) => target.link.accepted(replies[at], "PEXPIREAT") !== 1);
      this.#comparison?.onChanged(unset.map(({ key }) => key));
      // Deliveries and acknowledgements send no notification.
      await this.#repair(heads.filter(({ type }) => type === "stream").map(({ key }) => key));
      // Under CLIENT PAUSE, keys expire without one.
      await this.#refresh(keys.filter((key) => !present.has(key)));
    }
    if (!isListed) await this.#deleteGone(present);
  }

  /** Writes only what is missing or different, and deletes what has gone. */
  async #reconcile(): Promise<void> {
    const fresh = this.#transfer.owned.size === 0;
    this.#changes.reset();
    this.#transfer.deferred.clear();
    this.#comparison?.onGap();
    await this.#comparison?.stopTracking();
    const count = await this.#counter(fresh ? "copying" : "reconciling");
    for await (const keys of this.#rounds()) {
      await this.#repair(keys, count);
      await this.#refresh(this.#changes.take(ROUND_KEYS));
    }
    if (!fresh) await this.#deleteGone();
  }

  async #counter(doing: string): Promise<Counter> {
    return this.#transfer.report.counter(doing, Number(await this.#redis.link.call("DBSIZE")));
  }

  async *#rounds(): AsyncGenerator<string[]> {
    const round = new Set<string>();
    for await (const keys of ahead(scan(this.#redis, this.#match))) {
      for (const key of keys) round.add(key);
      if (round.size < ROUND_KEYS) continue;
      yield [...round];
      round.clear();
    }
    yield [...round];
  }

  async #repair(keys: readonly string[], count?: Counter): Promise<void> {
    const transfer = this.#transfer;
    const { prefix } = transfer.choices;
    const known = keys.filter((key) => transfer.owned.has(prefix + key));
    const equal = new Set<string>();
    for await (const batch of transfer.compare(readKeys(this.#redis, known)))
      for (const [key, difference] of batch) if (difference === null) equal.add(key);
    count?.(equal.size);
    await this.#refresh(
      keys.filter((key) => !equal.has(prefix + key)),
      count,
    );
  }

  /** Copies the changed keys that are queued now. */
  async #catchUp(): Promise<void> {
    for (let left = this.#changes.waiting; left > 0;) {
      this.#transfer.report.progress(`catching up: ${plural(this.#changes.waiting, "key")} behind`);
      const keys = this.#changes.take(ROUND_KEYS);
      left -= keys.length;
      await this.#refresh(keys);
    }
  }

  async #refresh(keys: readonly string[], count?: Counter): Promise<void> {
    if (keys.length === 0) return;
    const { choices, owned, deferred } = this.#transfer;
    for (const key of keys) deferred.delete(key);
    this.#comparison?.onChanged(keys);
    const gone = new Set(keys);
    async function* noted(items: AsyncIterable<Item>): AsyncGenerator<Item> {
      for await (const item of items) {
        gone.delete(item.key);
        yield item;
      }
    }
    await this.#transfer.copy(noted(readKeys(this.#redis, keys)), count);
    await this.#delete([...gone].map((key) => choices.prefix + key).filter((key) => owned.has(key)));
  }

  /** Deletes the owned keys that the source no longer has. Keys in `present` are not checked. */
  async #deleteGone(present = new NameSet()): Promise<void> {
    const { choices, owned, report, target } = this.#transfer;
    if (present.size === owned.size) return;
    const count = report.counter("looking for deleted keys", owned.size);
    for await (const keys of this.#state.keys()) {
      const doubtful = keys.map((key) => key.slice(choices.prefix.length)).filter((key) => !present.has(key));
      const atSource = await this.#redis.link.exist(doubtful);
      const gone = doubtful.filter((_, at) => !atSource[at]!).map((key) => choices.prefix + key);
      const atTarget = await target.link.exist(gone);
      await this.#delete(gone.filter((_, at) => atTarget[at]!));
      count(keys.length);
    }
  }

  async #delete(keys: readonly string[]): Promise<void> {
    if (keys.length === 0) return;
    // If Redis has come back empty, these are the only copies.
    await this.#changes.inspect();
    await write(
      this.#transfer.target,
      keys.map((key) => [["UNLINK", key]]),
    );
  }
}
