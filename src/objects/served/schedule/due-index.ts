/** The index by which servers find the objects that are due. An object's own hash says whether an entry is valid. */
import { textOf } from "../../../api/objects/messages.ts";
import {
  dueMember,
  ALARMS_KEY,
  dueEntriesOf,
  INDEX_OFFSETS,
  type Progress,
  WAKE_OFFSET,
} from "../../../api/objects/served.ts";
import type { ClientCommand } from "../../../api/transport.ts";
import type { Call } from "../../../api/types/call.ts";
import { BATCH } from "../../../api/types/directory/limits.ts";
import * as sortedSetCalls from "../../../api/types/sorted-set/calls.ts";
import { type Batcher, writeBatcher } from "../../../client/calls/batcher.ts";
import type { Caller } from "../../../client/calls/caller.ts";
import type { Names } from "../../../client/schema/names.ts";
import { KvorumError } from "../../../core/errors.ts";

export const PAGE: number = BATCH;
const BACKLOG_PAGE = 1024;

export type DueKind = "alarm" | "wake";

export interface IndexEntry {
  readonly object: string;
  /** The id of the alarm or the wake. */
  readonly id: string;
}

export interface DueEntry extends IndexEntry {
  readonly at: number;
}

/** What a commit changes in the index. */
export interface DueChange {
  readonly added: readonly sortedSetCalls.Scored<string>[];
  readonly removed: readonly string[];
}

const NONE: readonly never[] = [];

function entriesOnlyIn(
  object: string,
  one: Progress | null,
  other: Progress | null,
): readonly sortedSetCalls.Scored<string>[] {
  if (
    one === null ||
    (one.alarm === other?.alarm && one.wake === other.wake && one.waiting === other.waiting)
  )
    return NONE;
  return dueEntriesOf(object, {
    alarm: one.alarm === other?.alarm ? null : one.alarm,
    wake: one.wake === other?.wake ? undefined : one.wake,
    waiting: one.waiting === other?.waiting ? undefined : one.waiting,
  });
}

/** Null if both need the same entries. A claim adds all, since a hash that was restored by itself lacks them. */
export function dueChange(
  object: string,
  former: Progress | null,
  next: Progress,
  claims = false,
): DueChange | null {
  const added = entriesOnlyIn(object, next, claims ? null : former);
  const removed = entriesOnlyIn(object, former, next);
  return added.length + removed.length === 0 ? null : { added, removed: removed.map(({ member }) => member) };
}

export class DueIndex {
  readonly key: Uint8Array;
  readonly #caller: Caller;
  readonly #target: {
    readonly kind: "keys";
    readonly keyspace: string;
    readonly keys: readonly Uint8Array[];
  };
  readonly #add: Batcher<sortedSetCalls.Scored<string>, void>;
  readonly #remove: Batcher<string, void>;

  constructor(caller: Caller, names: Names) {
    this.#caller = caller;
    this.key = names.inside(ALARMS_KEY);
    this.#target = { kind: "keys", keyspace: names.keyspace, keys: [this.key] };
    const write = (call: Call<unknown>) =>
      caller.write(this.#target, this.#command(call), "harmless", { failsIfFull: true });
    this.#add = writeBatcher(caller.driver, PAGE, (entries) => write(sortedSetCalls.add(entries)));
    this.#remove = writeBatcher(caller.driver, PAGE, (members) => write(sortedSetCalls.remove(members)));
  }

  /** For the transaction that has the commits of these changes. */
  commandsOf(changes: readonly DueChange[]): ClientCommand[] {
    const added = changes.flatMap((change) => change.added);
    const removed = changes.flatMap((change) => change.removed);
    return [
      ...(added.length > 0 ? [this.#command(sortedSetCalls.add(added))] : []),
      ...(removed.length > 0 ? [this.#command(sortedSetCalls.remove(removed))] : []),
    ];
  }

  /** Before a commit. `frees`: as for that. */
  add(added: DueChange["added"], frees: boolean): Promise<unknown> {
    return Promise.all(added.map((entry) => this.#add.ask(entry))).catch((error: unknown) => {
      const isFull = error instanceof KvorumError && error.code === "too-large";
      if (!isFull || !frees) throw error;
      const calls = [
        { name: ".making-room", args: this.#target.keys } as const,
        this.#command(sortedSetCalls.add(added)),
      ];
      return this.#caller.write(
        this.#target,
        { kind: "transaction", mode: "atomic", watched: [], calls },
        "conditional",
      );
    });
  }

  /** After a commit. An entry that stays is found again when it is due. */
  prune(removed: DueChange["removed"]): void {
    for (const member of removed) this.#remove.ask(member).catch(() => undefined);
  }

  remove(entry: IndexEntry): void {
    this.prune([dueMember(entry.object, entry.id)]);
  }

  /** The entries that are due at this time. Some are missed if others are removed meanwhile. */
  async *due(kind: DueKind | "waiting", time: number): AsyncGenerator<readonly DueEntry[], void, undefined> {
    for (let offset = 0; ; offset += PAGE) {
      const entries = await this.#page(kind, 0, time, { reverse: false, offset, limit: PAGE });
      yield entries;
      if (entries.length < PAGE) return;
    }
  }

  /** The last page of the entries between two times. */
  latest(kind: DueKind, from: number, to: number): Promise<DueEntry[]> {
    return this.#page(kind, from, to, { reverse: true, offset: 0, limit: PAGE });
  }

  /** All entries between two times, oldest first. Pages count from the end, so removals make it skip no entry. */
  async *backlog(kind: DueKind, from: number, to: number): AsyncGenerator<DueEntry[], void, undefined> {
    const base = INDEX_OFFSETS[kind];
    for (let left = await this.#read(sortedSetCalls.countByScore([base + from, base + to])); left > 0;) {
      const limit = Math.min(left, BACKLOG_PAGE);
      left -= limit;
      yield await this.#page(kind, from, to, { reverse: true, offset: left, limit });
    }
  }

  /** When the first entry is due; infinity if there is none. */
  async earliest(kind: DueKind): Promise<number> {
    const [first] = await this.#page(kind, 0, WAKE_OFFSET - 1, { reverse: false, offset: 0, limit: 1 });
    return first?.at ?? Infinity;
  }

  /** Oldest first, from whichever end the page is counted. */
  async #page(
    kind: DueKind | "waiting",
    from: number,
    to: number,
    page: sortedSetCalls.Page,
  ): Promise<DueEntry[]> {
    const base = INDEX_OFFSETS[kind];
    const entries = await this.#read(sortedSetCalls.rangeByScore([base + from, base + to], page));
    return (page.reverse ? entries.toReversed() : entries).map(({ member, score }) => {
      const text = textOf(member);
      const colon = text.indexOf(":");
      return { id: text.slice(0, colon), object: text.slice(colon + 1), at: score - base };
    });
  }

  async #read<R>(call: Call<R>): Promise<R> {
    return call.decode(
      await this.#caller.read(this.#target, this.#command(call), { consistency: "linearizable" }),
    );
  }

  #command({ name, rest }: Call<unknown>) {
    return { kind: "command", name, args: [...this.#target.keys, ...rest] } as const;
  }
}
