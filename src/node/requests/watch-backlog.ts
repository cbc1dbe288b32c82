/**
 * The events of a local replica that one watcher has yet to be told, without values. Unlike a history, it holds
 * nothing while the watcher keeps up, so one shard's burst may take the room of all.
 */
import { bytesWithoutValues, type ChangeEvent, type History } from "../../data/engine/state/history.ts";

/** The memory that is left for all backlogs of a node. */
export interface Room {
  bytes: number;
}

/** What the objects of a change take on the heap, beside the characters of its key. */
const CHANGE_BYTES = 128;
/** The same for an event and its list. */
const EVENT_BYTES = 96;

const bytesOf = ({ changes }: ChangeEvent): number => EVENT_BYTES + bytesWithoutValues(changes, CHANGE_BYTES);

export class WatchBacklog {
  readonly history: History;
  readonly #prefix: string;
  readonly #room: Room;
  readonly #untap: () => void;
  #events: ChangeEvent[] = [];
  /** The events before this index have been told. */
  #head = 0;
  #bytes = 0;
  #isClosed = false;

  /** Holds the events from now on. */
  constructor(history: History, prefix: string, room: Room) {
    this.history = history;
    this.#prefix = prefix;
    this.#room = room;
    this.#untap = history.tap((event) => (event === null ? this.close() : this.#add(event)));
  }

  /** Also once an event did not fit. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** As `History.after`, while the backlog is open. Forgets the events up to `revision`. */
  after(revision: number, bytes: number): { readonly events: ChangeEvent[]; readonly upTo: number } {
    while ((this.#events[this.#head]?.revision ?? Infinity) <= revision)
      this.#charge(-bytesOf(this.#events[this.#head++]!));
    if (2 * this.#head > this.#events.length) {
      this.#events = this.#events.slice(this.#head);
      this.#head = 0;
    }
    let end = this.#head;
    for (let taken = 0; end < this.#events.length && taken < bytes; end++)
      taken += bytesOf(this.#events[end]!);
    const events = this.#events.slice(this.#head, end);
    return { events, upTo: end < this.#events.length ? events.at(-1)!.revision : this.history.revision };
  }

  close(): void {
    this.#isClosed = true;
    this.#untap();
    this.#events = [];
    this.#charge(-this.#bytes);
  }

  #add({ revision, changes }: ChangeEvent): void {
    const wanted = changes.filter((change) => change.kind === "flush" || change.key.startsWith(this.#prefix));
    if (wanted.length === 0) return;
    const event = { revision, changes: wanted };
    this.#events.push(event);
    this.#charge(bytesOf(event));
    if (this.#room.bytes < 0) this.close();
  }

  #charge(bytes: number): void {
    this.#bytes += bytes;
    this.#room.bytes -= bytes;
  }
}
