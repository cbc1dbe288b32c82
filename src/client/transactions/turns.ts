/** Fair queueing of one transaction at its contended keys (`data/shard/transactions/SPEC.md`). */
import type { ClientCommand } from "../../api/transport.ts";
import { notYetOf, waiterNames } from "../../api/types/list/turns.ts";
import { binaryString } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Caller } from "../calls/caller.ts";
import { word } from "../calls/operation.ts";
import type { Bounds } from "../calls/options.ts";
import type { ClientDriver } from "../driver.ts";
import type { PlacedKey } from "../machine/call.ts";
import { waitFor } from "../watch/waiting.ts";

interface Turn extends PlacedKey {
  readonly name: string;
  readonly waiter: Uint8Array;
}

/** A client's waiter names share a prefix, by which a shard skips all waiters of a dead client at once. */
const WAITER_NAMES = new WeakMap<ClientDriver, () => string>();

function newWaiter(driver: ClientDriver): Uint8Array {
  const names = WAITER_NAMES.get(driver) ?? waiterNames(() => driver.random.next());
  WAITER_NAMES.set(driver, names);
  return word(names());
}

const endOf = ({ key, waiter }: Turn): ClientCommand => ({ name: ".turn-end", args: [key, waiter] });

export class Turns {
  readonly #caller: Caller;
  /** Sorted by key. All transactions wait in this order, which prevents deadlock. */
  #turns: readonly Turn[] = [];
  #wasRefused = false;
  #forgetClose: (() => void) | null = null;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /** Whether turns are available: not after a refusal, as from an etcd keyspace. */
  get areOffered(): boolean {
    return !this.#wasRefused;
  }

  get isEmpty(): boolean {
    return this.#turns.length === 0;
  }

  has({ key }: PlacedKey): boolean {
    return this.#turns.some(({ name }) => name === binaryString(key));
  }

  /**
   * Queues at the first of these keys at which it has no turn yet. One is enough if all competitors share it.
   */
  addOneOf(keys: readonly PlacedKey[]): boolean {
    const { driver } = this.#caller;
    const [first] = keys
      .filter((key) => !this.has(key))
      .map(({ keyspace, key }) => ({ keyspace, key, name: binaryString(key) }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
    if (first === undefined) return false;
    const earlier = this.#turns.filter(({ name }) => name < first.name);
    const later = this.#turns.slice(earlier.length);
    this.#giveUp(later);
    // New names, as the end of the old turns may arrive after the next request.
    this.#turns = [...earlier, ...[first, ...later].map((turn) => ({ ...turn, waiter: newWaiter(driver) }))];
    this.#forgetClose ??= driver.onClose(() => this.end());
    return true;
  }

  /**
   * Waits for the transaction's turn at all its keys, or until the cluster offers none. Returns false at
   * `deadline`.
   */
  async wait(deadline: Millis, signal: Bounds["signal"]): Promise<boolean> {
    const { driver } = this.#caller;
    for (const turn of this.#turns) {
      const timeout = deadline - driver.clock.now();
      const waiting = { key: turn.key, line: "transaction", timeout, signal };
      const outcome = await waitFor(driver, waiting, () => this.#ask(turn, deadline, signal));
      if (outcome === undefined) return false;
      if (outcome === "refused") {
        this.#wasRefused = true;
        this.end();
        break;
      }
    }
    return true;
  }

  async #ask({ keyspace, key, waiter }: Turn, deadline: Millis, signal: Bounds["signal"]) {
    const caller = this.#caller;
    const timeout = Math.max(1, deadline - caller.driver.clock.now());
    try {
      const reply = await caller.write(
        { kind: "shards", keys: [{ keyspace, key }], decider: null },
        { kind: "command", name: ".turn-take", args: [key, waiter] },
        "plain",
        { timeout, delivery: "exactly-once", ...(signal && { signal }) },
      );
      return notYetOf(reply) ?? { value: "taken" as const };
    } catch (error) {
      if (!(error instanceof KvorumError) || signal?.aborted === true || caller.driver.closed) throw error;
      // The next run hits any permanent error, and reports it in terms of the user's own commands.
      return { value: "refused" as const };
    }
  }

  /**
   * For a commit that writes these keys: their turns end in the same step, and the writes wake the next
   * waiters.
   */
  endsAt(written: readonly PlacedKey[]): readonly ClientCommand[] {
    return this.#at(written).map(endOf);
  }

  onCommitted(written: readonly PlacedKey[]): void {
    const ended = this.#at(written);
    this.#turns = this.#turns.filter((turn) => !ended.includes(turn));
  }

  #at(keys: readonly PlacedKey[]): readonly Turn[] {
    if (this.isEmpty) return [];
    const names = new Set(keys.map(({ key }) => binaryString(key)));
    return this.#turns.filter(({ name }) => names.has(name));
  }

  end(): void {
    this.#giveUp(this.#turns);
    this.#turns = [];
    this.#forgetClose?.();
    this.#forgetClose = null;
  }

  /** Tried once: the next waiter skips a turn that does not end. */
  #giveUp(turns: readonly Turn[]): void {
    for (const turn of turns) this.#caller.driver.sendRelease(endOf(turn));
  }
}
