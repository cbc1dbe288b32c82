/**
 * A server's search for objects that are due, in one part of the index (SPEC.md, "Finding what is due"). It reads the
 * time of the first entry once a second, and compares that with the cluster's time at every tick. A watch would save
 * those reads, but can fall silent.
 */
import { bytesOfText } from "../../../api/objects/messages.ts";
import * as directoryCalls from "../../../api/types/directory/calls.ts";
import type { Serving } from "../../../client/directory/serving.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { rendezvousWinner } from "../../../core/placement/rendezvous.ts";
import { candidatesAmong } from "../caller/targets.ts";
import type { Grant } from "../capacity/pool.ts";
import type { OwnedObject } from "../owner/owned-object.ts";
import { event, type ObjectHost } from "../owner/tasks.ts";
import { type DueEntry, type DueKind, PAGE } from "../schedule/due-index.ts";

/** By then the owner of a loaded object has run its timer, and removed the entry. */
const GRACE_MS = 100;
const TICKS_PER_READ = 4;
/** So long before the first entry, and after a change of servers, newer entries are likely to need this search. */
const NEAR_MS = 2000;
/** What a sweep leaves is read again after a tick for each of its pages, but after no more than these. */
const MAX_REST_TICKS = 20;

type Host = ObjectHost & {
  readonly serving: Serving;
  readonly objects: ReadonlyMap<string, OwnedObject>;
  isArriving(name: string): boolean;
};

export class DueSearch {
  readonly #host: Host;
  readonly #kind: DueKind;
  readonly #onError: (error: unknown) => void;
  #earliest = Infinity;
  #ticksUntilRead = 0;
  #isSearching = false;
  #isSweeping = false;
  /** Entries before this time are left to the sweep, and for `#restTicks` after it. */
  #from = 0;
  #restTicks = 0;

  constructor(host: Host, kind: DueKind, onError: (error: unknown) => void) {
    this.#host = host;
    this.#kind = kind;
    this.#onError = (error) => (isTransient(error) ? undefined : onError(error));
  }

  /** Called four times a second. */
  tick(): void {
    this.#ticksUntilRead--;
    if (--this.#restTicks <= 0 && !this.#isSweeping) this.#from = 0;
    if (this.#isSearching) return;
    this.#isSearching = true;
    void this.#search()
      .catch(this.#onError)
      .finally(() => (this.#isSearching = false));
  }

  async #search(): Promise<void> {
    const host = this.#host;
    if (this.#ticksUntilRead <= 0) {
      const { clock } = host.caller.driver;
      const began = clock.now();
      this.#ticksUntilRead = TICKS_PER_READ;
      this.#earliest = await host.dueIndex.earliest(this.#kind);
      host.scheduler.onRoundTrip(clock.now() - began, this.#earliest > host.time());
    }
    const [from, time] = [this.#from, Math.floor(host.time()) - GRACE_MS];
    if (time < this.#earliest - NEAR_MS && time > host.lostAt + NEAR_MS) return;
    const entries = await host.dueIndex.latest(this.#kind, from, time);
    if (entries.length < PAGE || this.#isSweeping) return this.#wake(entries);
    this.#isSweeping = true;
    this.#from = time + 1;
    void this.#sweep(from, time)
      .catch(this.#onError)
      .finally(() => (this.#isSweeping = false));
  }

  /** Works off a backlog, while the search goes on for what becomes due later. */
  async #sweep(from: number, to: number): Promise<void> {
    let pages = 0;
    for await (const entries of this.#host.dueIndex.backlog(this.#kind, from, to)) {
      if (this.#host.serving.status !== "up") return;
      await this.#wake(entries);
      pages++;
    }
    if (from === 0) this.#restTicks = Math.min(MAX_REST_TICKS, pages);
  }

  /** Resolves when the last of this server's objects among them has begun to load. */
  async #wake(entries: readonly DueEntry[]): Promise<void> {
    const host = this.#host;
    let last: Promise<void> | undefined;
    for (const { object, id, at } of await this.#ownAmong(entries)) {
      const take = (slot: Grant | null): void => host.take(object, { kind: "due", slot, ...event(id, at) });
      if (host.objects.get(object)?.loaded || host.isArriving(object)) take(null);
      else
        last = new Promise((resolve) => {
          const slot: Grant = host.scheduler.askSlot("wake", () => resolve(take(slot)));
          if (slot.state === "held") resolve(take(slot));
        });
    }
    await last;
  }

  /** The entries of the objects that this server owns, or that the directory would give it. */
  async #ownAmong(entries: readonly DueEntry[]): Promise<readonly DueEntry[]> {
    const { serving, directory, server } = this.#host;
    if (entries.every(({ object }) => serving.owns(object))) return entries;
    const { servers } = await directory.ask(directoryCalls.info());
    const candidates = candidatesAmong(servers);
    return entries.filter(
      ({ object }) =>
        serving.owns(object) || rendezvousWinner(candidates, bytesOfText(object))?.reader.name === server,
    );
  }
}
