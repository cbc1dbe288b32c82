/** Pushes new entries to the open copies of a client, and tells a copy when it has to read its log. */
import { latestOf, type LinkedEntry } from "../../../api/types/stream/linked.ts";
import type { WatchEvent } from "../../../api/watch.ts";
import type { ClientDriver } from "../../../client/driver.ts";
import { newWaits } from "../../../client/watch/waiting.ts";
import { type Backoff, delayAfter } from "../../../core/algorithms/backoff.ts";
import { binaryString } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { KeyWaits } from "../../../core/keys/key-waits.ts";
import type { LogStore } from "./store.ts";

export interface LogListener {
  /** Returns false if the copy has missed something before this entry. */
  push(entry: LinkedEntry): boolean;
  /** Reads the log. If it rejects, it is called again after a pause. */
  read(): Promise<void>;
  /** Whether new entries are arriving has changed. At first they are taken to be. */
  onStatus(isWatched: boolean): void;
}

/**
 * A watch of its own brings a copy only its own entries, which matters to a web page. Each watch costs the
 * node work for every write to its shard, so more copies than this all share one for each shard.
 */
const MAX_OWN_WATCHES = 16;
const BACKOFF: Backoff = { base: 50, cap: 1000 };

interface Subscriber {
  readonly listener: LogListener;
  review(): void;
}

class Watchers {
  readonly #driver: ClientDriver;
  readonly #waits: KeyWaits;
  /** By the key of the latest entry. */
  readonly #objects = new Map<string, { readonly log: string; readonly subscribers: Set<Subscriber> }>();
  readonly #offline = new Set<GroupId | null>();

  constructor(driver: ClientDriver) {
    this.#driver = driver;
    this.#waits = newWaits(
      driver,
      (events) => events.map((event) => this.#push(event)),
      (group, isLive) => this.#onStatus(group, isLive),
    );
  }

  /** Returns the function that ends it. */
  follow({ log, latest }: LogStore, listener: LogListener): () => void {
    let failures = 0;
    const review = (): void =>
      listener.onStatus(failures === 0 && !this.#offline.has(this.#driver.groupOfKey(log)));
    const subscriber = { listener, review };
    const key = binaryString(latest);
    const object = this.#objects.get(key) ?? { log: binaryString(log), subscribers: new Set() };
    this.#objects.set(key, object);
    object.subscribers.add(subscriber);
    const cancel = this.#waits.wait({
      keys: [log],
      line: null,
      timeout: Infinity,
      attempt(tried) {
        const end = (hasFailed: boolean): void => {
          failures = hasFailed ? failures + 1 : 0;
          if (object.subscribers.has(subscriber)) review();
          tried({ retryAfter: hasFailed ? delayAfter(failures, BACKOFF) : null });
        };
        listener.read().then(
          () => end(false),
          () => end(true),
        );
      },
      ended: () => undefined,
    });
    return () => {
      cancel();
      object.subscribers.delete(subscriber);
      if (object.subscribers.size === 0) this.#objects.delete(key);
    };
  }

  close(): void {
    this.#waits.close();
  }

  #onStatus(group: GroupId, isLive: boolean): void {
    if (isLive !== this.#offline.has(group)) return;
    if (isLive) this.#offline.delete(group);
    else this.#offline.add(group);
    for (const { subscribers } of this.#objects.values()) for (const each of subscribers) each.review();
  }

  /** Returns the event without the changes that have been pushed, since the others cause a read. */
  #push(event: WatchEvent): WatchEvent {
    const pushed = new Set<string>();
    const missed = new Set<string>();
    for (const change of event.changes) {
      if (change.kind !== "set" || change.value === null) continue;
      const key = binaryString(change.key);
      const object = this.#objects.get(key);
      if (object === undefined) continue;
      const entries = latestOf(change.value);
      pushed.add(object.log).add(key);
      for (const { listener } of object.subscribers)
        if (entries?.every((entry) => listener.push(entry)) !== true) missed.add(object.log);
    }
    for (const log of missed) pushed.delete(log);
    const changes = event.changes.filter(
      (each) => each.kind === "flush" || !pushed.has(binaryString(each.key)),
    );
    return { revision: event.revision, changes };
  }
}

export class LogWatches {
  readonly #driver: ClientDriver;
  #copies = 0;
  /** For each copy with a watch of its own, the function that moves it to the shared one. */
  readonly #movers = new Set<() => void>();
  #shared: Watchers | undefined;

  constructor(driver: ClientDriver) {
    this.#driver = driver;
    driver.onClose(() => this.#shared?.close());
  }

  get copies(): number {
    return this.#copies;
  }

  /** Returns the function that ends it. */
  follow(store: LogStore, listener: LogListener): () => void {
    const shared = (): Watchers => (this.#shared ??= new Watchers(this.#driver));
    const own = ++this.#copies <= MAX_OWN_WATCHES ? new Watchers(this.#driver) : null;
    let unfollow = (own ?? shared()).follow(store, listener);
    const leave = (): void => {
      unfollow();
      if (this.#movers.delete(move)) own!.close();
    };
    const move = (): void => {
      leave();
      unfollow = shared().follow(store, listener);
    };
    if (own === null) for (const each of this.#movers) each();
    else this.#movers.add(move);
    return () => {
      this.#copies--;
      leave();
    };
  }
}
