/**
 * Hands notifications and interruptions to this node's subscribers, in the order of the calls. It works in
 * slices and waits until each has been delivered, so a burst neither stalls the node nor piles up as messages.
 */
import type { WatchEvent } from "../../../api/watch.ts";
import type { Channels } from "../../../node/api.ts";
import { eventsOf } from "./events.ts";

const SLICE_BYTES = 1024 * 1024;
/** What an event counts beside its key: a slice has at most 4,096. */
const EVENT_BYTES = 256;

const KIND = "notification";

const keyspacePrefix = (database: number): string => `__keyspace@${database}__:`;
const keyeventPrefix = (database: number): string => `__keyevent@${database}__:`;

export class Notifier {
  readonly #channels: () => Channels;
  /** Each job yields the bytes that it has handed over. The first one waits for the next slice. */
  readonly #jobs: Iterator<number, void>[] = [];
  #spent = 0;

  constructor(channels: () => Channels) {
    this.#channels = channels;
  }

  /** Whether further calls would have to wait. */
  get isBusy(): boolean {
    return this.#jobs.length > 0;
  }

  /** `flags`: as in `notify-keyspace-events`. */
  tell(database: number, flags: string, events: readonly WatchEvent[]): void {
    this.#add(this.#telling(database, flags, events));
  }

  /** Ends the subscriptions that may match a notification of this database. */
  interrupt(database: number): void {
    this.after(() => {
      for (const prefix of [keyspacePrefix(database), keyeventPrefix(database)])
        this.#channels().interruptHere(prefix, KIND);
    });
  }

  /** Calls back once all earlier calls have been carried out. */
  after(done: () => void): void {
    this.#add({ next: () => ({ done: true, value: done() }) });
  }

  #add(job: Iterator<number, void>): void {
    if (this.#jobs.push(job) === 1) this.#work();
  }

  #work(): void {
    while (this.#jobs.length > 0) {
      if (this.#spent >= SLICE_BYTES) {
        this.#spent = 0;
        this.#channels().whenToldHere(() => setImmediate(() => this.#work()));
        return;
      }
      const step = this.#jobs[0]!.next();
      if (step.done === true) this.#jobs.shift();
      else this.#spent += step.value;
    }
  }

  *#telling(database: number, flags: string, events: readonly WatchEvent[]): Iterator<number, void> {
    const channels = this.#channels();
    const byKey = flags.includes("K") ? Buffer.from(keyspacePrefix(database)) : null;
    const byEvent = flags.includes("E") ? keyeventPrefix(database) : null;
    for (const { changes } of events)
      for (const { type, name, key } of eventsOf(changes)) {
        if (flags.includes("A") || flags.includes(type)) {
          if (byKey !== null) channels.tellHere(Buffer.concat([byKey, key]), Buffer.from(name));
          if (byEvent !== null) channels.tellHere(Buffer.from(byEvent + name), key);
        }
        yield EVENT_BYTES + key.length;
      }
  }
}
