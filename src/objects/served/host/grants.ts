/** The grants of one object (../capacity/SPEC.md). It asks for each when it needs it, and `keepOnly` returns them. */
import { AGAIN, type Answer, refusal } from "../../../api/objects/messages.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { StoredFields } from "../base/fields.ts";
import type { Grant } from "../capacity/pool.ts";
import type { SlotLane } from "../capacity/scheduler.ts";
import type { OwnedObject } from "../owner/owned-object.ts";
import type { DueTask } from "../owner/tasks.ts";

/** How long a load waits in a full heap. */
const MAX_WAIT_MS = 5000;
/** For states up to this size, the limit on the number of loads is enough, so they do not wait behind large ones. */
const SMALL_STATE_BYTES = 2048;

export const FULL_HEAP_HINT = "Start more servers, or raise --max-old-space-size.";

type Kind = "slot" | "load" | "decoding" | "timer";

type WaitingObject = OwnedObject & {
  /** Answers the waiting tasks of an object for which there is no memory. */
  refuseLoad(answer: Answer): void;
};

const ALL_BUT_LOAD = { slot: true, load: false, timer: true };

const nothing = (): void => undefined;

export class ObjectGrants {
  /** The reads of rows that its timer awaits. */
  reads = 0;
  readonly #object: WaitingObject;
  readonly #grants: Record<Kind, Grant | null> = { slot: null, load: null, decoding: null, timer: null };
  /** Set while a load waits. */
  #refusal: TimerHandle | null = null;
  #wasCappedAtLoad = false;

  constructor(object: WaitingObject) {
    this.#object = object;
  }

  get isEmpty(): boolean {
    const { slot, load, decoding, timer } = this.#grants;
    return (slot ?? load ?? decoding ?? timer) === null;
  }

  awaits(kind: Kind): boolean {
    return this.#grants[kind]?.state === "waiting";
  }

  has(kind: Kind): boolean {
    return this.#grants[kind] !== null && !this.awaits(kind);
  }

  /** Returns the grants that the object no longer needs, and ends the waits for them. */
  keepOnly(needs: { readonly slot: boolean; readonly load: boolean; readonly timer: boolean }): void {
    if (!needs.timer) this.#giveBack("timer");
    if (!needs.slot) this.#giveBack("slot");
    if (needs.load) return;
    this.#giveBack("decoding");
    this.#giveBack("load");
  }

  #giveBack(kind: Kind): void {
    const grant = this.#grants[kind];
    if (grant === null) return;
    this.#grants[kind] = null;
    if (kind === "load") this.#refusal?.cancel();
    this.#object.host.scheduler.giveBack(grant);
  }

  // Slots

  /** Whether the waiting tasks lack a slot. The object is resumed when it has one. */
  delaysTasks(): boolean {
    const { host, queue } = this.#object;
    const isPaced = queue.isUnawaited;
    const lane: SlotLane = queue.hasTimer ? "timer" : "finish";
    if (this.awaits("slot") && (!isPaced || this.#grants.slot!.lane !== lane)) this.#giveBack("slot");
    if (isPaced) this.#grants.slot ??= host.scheduler.askSlot(lane, () => this.#object.resume());
    return this.awaits("slot");
  }

  /** Holds back the next commit until the object has a slot. */
  delayCommit(): void {
    const { host, queue, commitQueue } = this.#object;
    if (!queue.isUnawaited || this.#grants.slot !== null) return;
    this.#grants.slot = host.scheduler.askSlot("finish", () => release!(null));
    const release = this.awaits("slot") ? commitQueue.holdOpen() : null;
  }

  /** Has a slot at once, even if none is free: somebody now waits for the object, or its work cannot wait. */
  takeSlot(): void {
    const slot = (this.#grants.slot ??= this.#object.host.scheduler.askSlot("finish", nothing));
    slot.pool.hurry(slot);
  }

  /** Takes over the slot with which the object was woken. If it has one already, the task's is returned with it. */
  adoptSlot(task: DueTask): void {
    if (this.#grants.slot === null) [this.#grants.slot, task.slot] = [task.slot, null];
  }

  onTimerAwaits(): void {
    this.#grants.timer ??= this.#object.host.scheduler.takeTimer();
  }

  // Memory

  /** Whether the heap has filled between the start of its load and its first method, which may fill the object. */
  get isLoadOvertaken(): boolean {
    return this.has("load") && !this.#wasCappedAtLoad && this.#object.host.scheduler.memory.isFull;
  }

  /** Whether the load has to wait: the object is then resumed, or refused. */
  delaysLoad(): boolean {
    const { scheduler } = this.#object.host;
    if (this.isLoadOvertaken) this.keepOnly(ALL_BUT_LOAD);
    if (this.#grants.load !== null) return this.awaits("load");
    this.#wasCappedAtLoad = scheduler.memory.isCapped;
    this.#grants.load = scheduler.askLoad(() => {
      this.#wasCappedAtLoad = scheduler.memory.isCapped;
      this.#refusal?.cancel();
      this.#object.resume();
    });
    if (this.awaits("load")) this.#refuseLater();
    return this.awaits("load");
  }

  /** Throws `overloaded` if the heap has filled since the load began, which then has to begin again. */
  async awaitDecoding(stored: StoredFields): Promise<void> {
    const { scheduler } = this.#object.host;
    let bytes = 0;
    for (const { length } of stored.values()) bytes += length;
    // An object that has broken during its load has no grants, and would not return this one.
    if (bytes <= SMALL_STATE_BYTES || !this.has("load")) return;
    // An object that is loaded again before its first method has begun still has the grant of the last time.
    this.#giveBack("decoding");
    await new Promise<void>((resolve) => {
      this.#grants.decoding = scheduler.askDecoding(bytes, resolve);
      if (this.has("decoding")) resolve();
    });
    if (!scheduler.memory.isFull) return;
    this.keepOnly(ALL_BUT_LOAD);
    throw new KvorumError("overloaded");
  }

  #refuseLater(): void {
    const { caller, scheduler } = this.#object.host;
    this.#refusal = caller.driver.clock.setTimer(MAX_WAIT_MS, () =>
      scheduler.memory.isFull ? this.#object.guard(() => this.#refuse()) : this.#refuseLater(),
    );
  }

  #refuse(): void {
    const { host, name, queue } = this.#object;
    // A refusal is definite for a caller only if each copy of its call has been answered (../SPEC.md, SV6).
    for (const task of queue.waiting)
      if (task.kind === "call" && !task.hasRun)
        for (; task.copies > 0; task.copies--) host.answer(task.from, task.request.number, AGAIN);
    const problem = `The server ${host.server} cannot load ${JSON.stringify(name)}: its heap is full, and its other objects are in use.`;
    this.#object.refuseLoad(refusal(new KvorumError("overloaded", problem, FULL_HEAP_HINT)));
  }
}
