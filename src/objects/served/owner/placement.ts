/**
 * Keeps objects with the release that uses them (../../classes/releases/SPEC.md, DP8). The directory gives an object to
 * any server, so a release without traffic would otherwise take objects from the pages of another, and migrate them.
 */
import type { Published } from "../../../api/objects/published.ts";
import { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { covers } from "../../classes/releases/published.ts";
import type { Release } from "../../classes/releases/release.ts";
import { releaseIn } from "../../classes/releases/signature.ts";
import type { Backend } from "../base/backend.ts";
import type { Task } from "./tasks.ts";

/** An open view asks every 4 s. */
const KEEP_MS = 6_000;
/** An object that drops out makes one needless move at worst. */
const MAX_KEPT_OBJECTS = 16_384;
/** For so long, a move may take before it is tried again, and a release counts as having no server. */
const RETRY_MS = 1_000;

/** Moves an object to one of the servers that `suits` accepts. False if there is none. */
type MoveTo = (
  object: string,
  suits: (server: Release, all: readonly Published[]) => boolean,
) => Promise<boolean>;

interface UnloadedObject {
  readonly name: string;
  readonly queue: { readonly waiting: readonly Task[] };
  resume(): void;
}

/** A request without an id, as from a follower, asks only for a version. */
const isOf = (server: Release, asked: Release): boolean =>
  server.version === asked.version && (asked.id === "" || server.id === asked.id);

export class Placement {
  readonly #backend: Backend;
  readonly #moveTo: MoveTo;
  readonly #isStreaming: (object: string) => boolean;
  /** The objects that a server or an operator has moved here on purpose. */
  readonly #movedHere = new Set<string>();
  readonly #keptUntil = new RecentMap<string, Millis>(MAX_KEPT_OBJECTS, KEEP_MS);
  readonly #loads = new WeakMap<UnloadedObject, "asking" | "leaving" | "staying">();
  #hasTraffic = false;
  #unserved = { keys: new Set<string>(), until: -Infinity };

  constructor(backend: Backend, isStreaming: (object: string) => boolean, moveTo: MoveTo) {
    this.#isStreaming = isStreaming;
    this.#backend = backend;
    this.#moveTo = moveTo;
  }

  onMovedHere(object: string): void {
    this.#movedHere.add(object);
    this.#keep(object);
  }

  onReleased(object: string): void {
    this.#movedHere.delete(object);
  }

  /** A task of this server's release has come for the object. */
  onOwnTask(object: string): void {
    this.#hasTraffic = true;
    this.#keep(object);
  }

  #keep(object: string): void {
    const now = this.#now;
    this.#keptUntil.expire(now);
    this.#keptUntil.set(object, now + KEEP_MS);
  }

  /** Whether the object must not be loaded yet. It then leaves, or is resumed. */
  delaysLoad(object: UnloadedObject): boolean {
    const state = this.#loads.get(object);
    if (state === "asking") return true;
    if (state === "staying" || this.#movedHere.has(object.name)) return false;
    if (state === undefined && this.#isKept(object.name)) return false;
    const wanted = this.#wantedBy(object.queue.waiting);
    if (wanted === null) return false;
    if (this.#now >= this.#unserved.until) this.#unserved = { keys: new Set(), until: this.#now + RETRY_MS };
    if (this.#unserved.keys.has(JSON.stringify(wanted))) return false;
    void this.#place(object, wanted);
    return true;
  }

  /** Gives a loaded object to the release whose view it cannot compute here, unless this server's release uses it. */
  async handsBack(object: string, asked: Release): Promise<boolean> {
    if (asked.version !== this.#backend.definition.version || this.#isKept(object)) return false;
    return !this.#isStreaming(object) && this.#send(object, asked);
  }

  /** Null if these tasks belong here. A timer has no caller, and goes to an earlier release until this one has any. */
  #wantedBy(tasks: readonly Task[]): Release | "earlier" | null {
    if (tasks.every(({ kind }) => kind === "due")) return this.#hasTraffic ? null : "earlier";
    const asked = tasks
      .flatMap((task) =>
        task.kind === "call" && task.request.kind !== "upgrade" ? releaseIn(task.request.signature) : [],
      )
      .filter(({ version }) => version > 0);
    const known = asked.some(({ id }) => id !== "") ? asked.filter(({ id }) => id !== "") : asked;
    return known.some((each) => isOf(this.#backend.definition.release, each)) ? null : (known[0] ?? null);
  }

  async #place(object: UnloadedObject, wanted: Release | "earlier"): Promise<void> {
    const { keys } = this.#unserved;
    this.#loads.set(object, "asking");
    const leaves = await this.#send(object.name, wanted);
    if (leaves) await this.#backend.caller.driver.sleep(RETRY_MS);
    else keys.add(JSON.stringify(wanted));
    this.#loads.set(object, leaves ? "leaving" : "staying");
    object.resume();
  }

  #send(object: string, wanted: Release | "earlier"): Promise<boolean> {
    const own = this.#backend.definition.release;
    return this.#moveTo(object, (server, all) =>
      wanted === "earlier" ? server.id !== "" && !covers(all, server, own) : isOf(server, wanted),
    );
  }

  #isKept(object: string): boolean {
    return this.#now < (this.#keptUntil.peek(object) ?? -Infinity);
  }

  get #now(): Millis {
    return this.#backend.caller.driver.clock.now();
  }
}
