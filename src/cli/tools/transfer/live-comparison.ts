/**
 * Compares while a live import follows, so that little is left for the switch. A key that was found equal stays so
 * until the import reads it anew, or the target reports a write to it (CLIENT TRACKING). Keys have their names at the
 * source.
 */
import { promisesOf } from "../../../core/replication/replications.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { RespConnection } from "../../shared/remote/resp-connection.ts";
import { BATCH_KEYS } from "./items.ts";
import { KeyQueue } from "./key-queue.ts";
import { PipelineSender, listOf, textOf } from "./link.ts";
import { NameSet } from "./name-set.ts";
import { readKeys } from "./reading.ts";
import type { Findings } from "./report.ts";
import { keyspaceOf, type Server } from "./server.ts";
import type { Transfer } from "./transfer.ts";

const CHANNEL = "__redis__:invalidate";

function isTracked(target: Server, name: string): boolean {
  const keyspace = keyspaceOf(target, name);
  return keyspace !== undefined && promisesOf(keyspace.replication).ordered;
}

export class LiveComparison {
  readonly #redis: Server;
  readonly #transfer: Transfer;
  readonly #tracker: PipelineSender;
  readonly #changed = new KeyQueue();
  /**
   * For the switch: keys that differed, perhaps only by a change under way, and those that the target does not track.
   */
  readonly #undecided = new KeyQueue();
  #equal = new NameSet();
  /** Keys whose next report is of the expiry that the switch sets. */
  #expiring = new NameSet();
  #hasGap = true;
  #isTracking = false;
  #isRefused = false;

  constructor(redis: Server, transfer: Transfer) {
    this.#redis = redis;
    this.#transfer = transfer;
    this.#tracker = new PipelineSender(transfer.target.link.name, () => this.#connect(), transfer.report);
  }

  /** Changes may have been missed, so what was compared counts for nothing. */
  get isInvalid(): boolean {
    return this.#hasGap || !this.#changed.isComplete;
  }

  /** True: the caller has to pass all keys to `compare`. */
  async restartIfInvalid(): Promise<boolean> {
    if (this.#isRefused) return false;
    // Finds a broken connection.
    await this.#tracker.call("PING");
    if (!this.isInvalid) return false;
    this.#hasGap = false;
    this.#changed.clear();
    this.#undecided.clear();
    this.#equal = new NameSet();
    this.#expiring = new NameSet();
    // A node reports a gap when it begins to watch a remote shard, so tracking anew after each gap would never end.
    if (this.#isTracking) return true;
    await this.stopTracking();
    const refusal = await this.#track();
    if (refusal !== undefined) this.#isTracking = false;
    // A new connection has another id, and is tried again.
    if (refusal === undefined || this.#hasGap) return true;
    this.#isRefused = this.#hasGap = true;
    this.#transfer.report.say(
      `note: the switch will compare all keys, as tracking is refused: ${refusal.message}`,
    );
    return false;
  }

  onChanged(keys: readonly string[]): void {
    if (!this.#hasGap) for (const key of keys) this.#changed.add(key);
  }

  /** Called before their expiries are set. */
  onExpiring(keys: readonly string[]): void {
    for (const key of keys) this.#expiring.add(key);
  }

  /** Any key may change without a call of `onChanged`. */
  onGap(): void {
    this.#hasGap = true;
  }

  /** Compares a batch of the changed keys; false if there are none. */
  async advance(): Promise<boolean> {
    if (this.#changed.size === 0) return false;
    await this.compare(this.#changed.take(BATCH_KEYS));
    return true;
  }

  async compare(keys: readonly string[], differences?: Findings): Promise<void> {
    const transfer = this.#transfer;
    for (const key of keys) {
      this.#equal.delete(key);
      this.#undecided.delete(key);
    }
    for await (const batch of transfer.compare(readKeys(this.#redis, keys)))
      for (const [name, difference] of batch) {
        if (transfer.keeps(name)) continue;
        const key = name.slice(transfer.choices.prefix.length);
        if (difference === null) this.#equal.add(key);
        else differences?.add(name, difference);
        if (difference !== null || !isTracked(transfer.target, name)) this.#undecided.add(key);
      }
  }

  /** The replies follow all earlier reports; they are errors only where tracking is refused. */
  async stopTracking(): Promise<void> {
    this.#isTracking = false;
    await this.#tracker.all([
      ["UNSUBSCRIBE", CHANNEL],
      ["CLIENT", "TRACKING", "OFF"],
    ]);
  }

  /** Once the source is still. Returns how many keys were compared in all, like `Transfer.compareAll`. */
  async finish(differences: Findings): Promise<number> {
    await this.stopTracking();
    for (const key of this.#undecided.take(Infinity)) this.#changed.add(key);
    if (this.isInvalid || !this.#undecided.isComplete) return this.#transfer.compareAll(differences);
    const count = this.#transfer.report.counter("comparing", this.#changed.size);
    for (const keys of this.#changed.batches(BATCH_KEYS)) {
      await this.compare(keys, differences);
      count(keys.length);
    }
    return this.#equal.size + differences.keys.size;
  }

  async #track(): Promise<Failure | undefined> {
    const id = await this.#tracker.attempt("CLIENT", "ID");
    // A new connection takes this back: the id is not its own.
    this.#isTracking = true;
    if (id instanceof Failure) return id;
    const replies = await this.#tracker.all([
      ["CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", Number(id)],
      ["SUBSCRIBE", CHANNEL],
    ]);
    return replies.find((reply) => reply instanceof Failure);
  }

  async #connect(): Promise<RespConnection> {
    this.#hasGap = true;
    this.#isTracking = false;
    const connection = await this.#transfer.target.link.open();
    connection.listen((reply) => {
      const [kind, , names] = listOf(reply);
      if (textOf(kind) === "message") this.#onInvalidated(names ?? null);
      return textOf(kind) === "message";
    });
    return connection;
  }

  #onInvalidated(names: Reply): void {
    const { owned, choices } = this.#transfer;
    if (names === null) this.#hasGap = true;
    for (const name of listOf(names).map(textOf)) {
      if (!owned.has(name)) continue;
      const key = name.slice(choices.prefix.length);
      if (this.#expiring.has(key)) this.#expiring.delete(key);
      else this.onChanged([key]);
    }
  }
}
