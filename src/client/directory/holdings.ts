/**
 * The lifecycle of one server's keys through the service's handlers.
 *
 * ```
 *   queued ──▶ acquiring ──▶ held ──▶ finishing ──▶ releasing ──▶ over
 *      │           └─ failed ───────────────────────────────────────▲
 *      └─ recalled before it began: its state passes on untouched ──┘
 * ```
 *
 * An implicit holding that has a state to hand over is `registering` before it is over, since only an entry carries one.
 * `queued` waits for the key's previous holding on this server to end, `finishing` for running requests. Once
 * a holding has a reason to end, it ends within the handover time, whatever the handlers do.
 */
import type { Order } from "../../api/types/directory/replies.ts";
import { type Linked, LinkedList } from "../../core/algorithms/linked-list.ts";
import { invariant } from "../../core/assert.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import type { ClientRuntime } from "../driver.ts";
import type { ServerLease } from "./server-lease.ts";

/**
 * Why a key is released. `moved` and `drained` pass the state on. After `lost` there may already be a new
 * owner; if there is none when the server rejoins, it gets the key back with the state.
 */
export type ReleaseReason = "moved" | "drained" | "forgotten" | "lost" | "closed";

export interface Holding extends Linked<Holding> {
  readonly key: string;
  readonly token: number;
  /** The token of its entry in the directory. Below 0 while it is implicit, and has none. */
  entry: number;
  readonly owners: number;
  readonly lease: ServerLease;
  readonly since: Millis;
  phase: "queued" | "acquiring" | "held" | "finishing" | "releasing" | "registering" | "over";
  /** The state as handed over, until the service has acquired it. */
  state: Uint8Array | undefined;
  reason: ReleaseReason | null;
  /** Whether its requests must stop acting. */
  stopped: boolean;
  running: number;
  /** Connections and the like that keep it from being idle. */
  pins: number;
  usedAt: Millis;
  timer: TimerHandle | null;
  successor: Holding | null;
  /** What the service keeps for it. A weak map of millions would slow every garbage collection. */
  attachment: unknown;
}

export interface Service {
  acquire(holding: Holding, done: (succeeded: boolean) => void): void;
  /** Called once after each successful `acquire`. It may call `done` at once. */
  release(holding: Holding, done: (state: Uint8Array | undefined) => void): void;
  onStopped(holding: Holding): void;
  /** The key is held now, or has left. */
  onSettled(key: string): void;
  onError(error: KvorumError): void;
}

export class Holdings {
  readonly #clock: ClientRuntime["clock"];
  readonly #handover: Millis;
  readonly #service: Service;
  readonly #onOver: () => void;
  /** The oldest holding of each key. */
  readonly #byKey = new Map<string, Holding>();
  /** The holdings that are not ending, by `entry`. */
  readonly staying = new Map<number, Holding>();
  /** The same, in the order of their `usedAt`. */
  readonly byUse = new LinkedList<Holding>();
  readonly ending = new Set<Holding>();
  #lastImplicit = 0;

  constructor(clock: ClientRuntime["clock"], handover: Millis, service: Service, onOver: () => void) {
    this.#clock = clock;
    this.#handover = handover;
    this.#service = service;
    this.#onOver = onOver;
  }

  find(key: string): Holding | undefined {
    return this.#byKey.get(key);
  }

  add(lease: ServerLease, order: Order): void {
    this.#add(lease, order, order.token);
  }

  addImplicit(lease: ServerLease, key: string, token: number): void {
    this.#add(lease, { key, token, owners: 1, state: null }, --this.#lastImplicit);
  }

  /** An implicit holding has got its entry. It goes on as it is, even if it is ending (BU3). */
  register(holding: Holding, entry: number): void {
    const { bucket } = holding.lease;
    invariant(holding.reason !== null || !bucket.isDropping, "A key outlasts a restore by a late entry.");
    bucket.delete(holding.key);
    if (this.staying.delete(holding.entry)) this.staying.set(entry, holding);
    holding.entry = entry;
    if (holding.phase === "registering") this.#finish(holding, holding.state);
  }

  #add(lease: ServerLease, { key, token, owners, state }: Omit<Order, "action">, entry: number): void {
    const now = this.#clock.now();
    const holding: Holding = {
      key,
      token,
      entry,
      owners,
      lease,
      since: now,
      phase: "queued",
      state: state ?? undefined,
      reason: null,
      stopped: false,
      running: 0,
      pins: 0,
      usedAt: now,
      timer: null,
      successor: null,
      previous: null,
      next: null,
      attachment: undefined,
    };
    if (entry < 0) lease.bucket.add(key, token);
    this.staying.set(entry, holding);
    this.byUse.add(holding);
    const previous = this.#byKey.get(key);
    if (previous === undefined) this.#acquire(holding);
    else previous.successor = holding;
  }

  /** Its idle time begins anew. */
  touch(holding: Holding, now = this.#clock.now()): void {
    holding.usedAt = now;
    if (this.byUse.delete(holding)) this.byUse.add(holding);
  }

  /** Looks only at the keys whose idle time is over, since a server may have millions. */
  forgetIdle(idle: Millis, now: Millis): void {
    for (let holding = this.byUse.first; holding !== null; holding = this.byUse.first) {
      if (now - holding.usedAt < idle) return;
      if (holding.running + holding.pins > 0 || holding.phase !== "held") this.touch(holding, now);
      else this.end(holding, "forgotten");
    }
  }

  /**
   * Stops admitting requests. Running ones get half of the handover time, so that a hung one does not lose
   * the state.
   */
  end(holding: Holding, reason: ReleaseReason): void {
    if (!this.byUse.delete(holding)) return;
    this.staying.delete(holding.entry);
    holding.reason = reason;
    this.ending.add(holding);
    if (holding.phase === "queued") return this.#finish(holding, holding.state);
    if (holding.phase === "held") holding.phase = "finishing";
    this.#releaseIfQuiet(holding);
    if (holding.phase === "over") return;
    holding.timer = this.#clock.setTimer(this.#handover / 2, () => {
      holding.timer = this.#clock.setTimer(this.#handover / 2, () => this.#giveUp(holding));
      if (holding.phase === "finishing") this.#release(holding);
    });
  }

  /** Ends all holdings without waiting, because the lease is over. */
  endAll(reason: "lost" | "closed"): void {
    for (const holding of [...this.ending, ...this.staying.values()]) {
      holding.reason = reason;
      this.#stop(holding);
      this.end(holding, reason);
      if (holding.phase === "registering") this.#finish(holding, undefined);
      this.#releaseIfQuiet(holding);
    }
  }

  endRequest(holding: Holding): void {
    holding.running--;
    this.#releaseIfQuiet(holding);
  }

  #acquire(holding: Holding): void {
    this.#byKey.set(holding.key, holding);
    holding.phase = "acquiring";
    this.#service.acquire(holding, (succeeded) => {
      if (holding.phase === "over") {
        // The acquire was abandoned. The service must still release the key, unless it has come back
        // meanwhile.
        if (succeeded && !this.#byKey.has(holding.key)) this.#service.release(holding, () => undefined);
      } else if (succeeded) {
        holding.state = undefined;
        this.touch(holding);
        holding.phase = holding.reason === null ? "held" : "finishing";
        this.#releaseIfQuiet(holding);
        this.#service.onSettled(holding.key);
      } else this.#finish(holding, holding.state, true);
    });
  }

  #releaseIfQuiet(holding: Holding): void {
    if (holding.phase === "finishing" && (holding.running === 0 || holding.stopped)) this.#release(holding);
  }

  #release(holding: Holding): void {
    holding.phase = "releasing";
    // After a pause, this call detects an expired lease and changes the reason.
    holding.lease.isHeld();
    this.#stop(holding);
    // A request that was cut short may have left the state half changed.
    const isTorn = holding.reason === "lost" && holding.running > 0;
    this.#service.release(holding, (state) => this.#finish(holding, isTorn ? undefined : state));
  }

  #giveUp(holding: Holding): void {
    const handler = holding.phase === "acquiring" ? "acquired" : "released";
    const detail = `${handler}(${JSON.stringify(holding.key)}) did not end within the handover time of ${this.#handover} ms.`;
    this.#service.onError(new KvorumError("timeout", detail));
    this.#finish(holding, holding.state);
    holding.reason = "lost";
  }

  #stop(holding: Holding): void {
    if (holding.stopped) return;
    holding.stopped = true;
    this.#service.onStopped(holding);
  }

  #finish(holding: Holding, state: Uint8Array | undefined, failed = false): void {
    if (holding.phase === "over") return;
    const { key, entry: token, lease, successor } = holding;
    const isImplicit = token < 0;
    if (isImplicit && state !== undefined && holding.phase === "releasing" && lease.isHeld()) {
      holding.phase = "registering";
      holding.state = state;
      return lease.register(key);
    }
    holding.phase = "over";
    holding.timer?.cancel();
    this.staying.delete(token);
    this.byUse.delete(holding);
    this.ending.delete(holding);
    this.#stop(holding);
    if (this.#byKey.get(key) === holding) this.#byKey.delete(key);
    if (isImplicit) lease.bucket.delete(key);
    if (!lease.isHeld() || isImplicit) this.#service.onSettled(key);
    if (isImplicit) lease.tendBucket();
    else if (holding.reason === "forgotten") lease.release(key, { token, forget: true });
    else lease.release(key, { token, state, failed }, holding.reason === "moved" && holding.owners === 1);
    if (successor?.lease.isHeld() === true && successor.phase === "queued") this.#acquire(successor);
    this.#onOver();
  }
}
