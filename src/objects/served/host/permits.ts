/** What one object waits for at a busy server: a slot for work that no caller awaits, and memory to load (SPEC.md). */
import { AGAIN, type Answer, refusal } from "../../../api/objects/messages.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { StoredFields } from "../base/fields.ts";
import type { OwnedObject } from "../owner/owned-object.ts";
import type { Task } from "../owner/tasks.ts";
import type { Lane, Ticket } from "../schedule/pacer.ts";
import type { ObjectMemory } from "../base/memory.ts";

/** How long a load waits in a full heap. */
const MAX_WAIT_MS = 5000;
/** For states up to this size, the limit on the number of loads is enough. */
const SMALL_STATE_BYTES = 2048;

export const FULL_HEAP_HINT = "Start more servers, or raise --max-old-space-size.";

/** Null if somebody may await the task. */
export function laneOf(task: Task): Lane | null {
  if (task.kind === "update") return task.renews ? "renew" : "finish";
  if (task.kind === "timer") return task.timer.isWork ? null : "timer";
  return task.kind === "due" ? "renew" : null;
}

const isUnawaited = (task: Task): boolean => laneOf(task) !== null;

type WaitingObject = OwnedObject & {
  readonly host: { readonly memory: ObjectMemory };
  /** Answers the waiting tasks of an object for which there is no memory. */
  refuseLoad(answer: Answer): void;
};

export class Permits {
  readonly #object: WaitingObject;
  #ticket: Ticket | null = null;
  /** Set while a load waits. */
  #stopWaiting: (() => void) | null = null;
  #mayLoad = false;
  /** Set while a load counts as under way. */
  endLoad: (() => void) | null = null;
  /** The reads of rows that its timer awaits. */
  reads = 0;

  constructor(object: WaitingObject) {
    this.#object = object;
  }

  get awaitsSlot(): boolean {
    return this.#ticket !== null;
  }

  get awaitsMemory(): boolean {
    return this.#stopWaiting !== null;
  }

  /** Whether the waiting tasks lack a slot. The object is resumed when it has one. */
  delaysTasks(): boolean {
    const { host, name, queue } = this.#object;
    const isPaced = queue.waiting.every(isUnawaited);
    const lane = queue.waiting.some(({ kind }) => kind === "timer") ? "timer" : laneOf(queue.waiting[0]!)!;
    if (isPaced && this.#ticket?.lane === lane) return true;
    this.#dropTicket();
    if (!isPaced || host.pacer.tryTake(name, lane)) return false;
    this.#enqueue(lane, () => this.#object.resume());
    return true;
  }

  /** Holds back the next commit until the object has a slot. */
  delayCommit(): void {
    const { host, name, queue, commitQueue } = this.#object;
    if (!queue.waiting.every(isUnawaited) || host.pacer.tryTake(name, "finish")) return;
    const release = commitQueue.holdOpen();
    this.#enqueue("finish", () => release(null));
  }

  /** Ends the wait for a slot, since somebody now waits for the object. */
  hurry(): void {
    if (this.#ticket === null) return;
    this.#object.host.pacer.take(this.#object.name);
    this.#ticket.start();
  }

  #enqueue(lane: Lane, start: () => void): void {
    this.#ticket = this.#object.host.pacer.enqueue(this.#object.name, lane, () => {
      this.#dropTicket();
      start();
    });
  }

  #dropTicket(): void {
    if (this.#ticket !== null) this.#object.host.pacer.cancel(this.#ticket);
    this.#ticket = null;
  }

  /** False if the load has to wait: the object is then resumed, or refused. */
  beginLoad(): boolean {
    const { memory } = this.#object.host;
    if (this.awaitsMemory) return false;
    this.endLoad?.();
    if (!this.#mayLoad && !memory.admits(1)) {
      this.#awaitMemory();
      return false;
    }
    this.#holdWhileLoading(memory.beginLoad());
    return true;
  }

  /** Throws `overloaded` if the heap has filled since the load began, which then has to begin again. */
  async awaitDecoding(stored: StoredFields): Promise<void> {
    const { memory } = this.#object.host;
    let bytes = 0;
    for (const { length } of stored.values()) bytes += length;
    if (bytes <= SMALL_STATE_BYTES) return;
    this.#holdWhileLoading(await memory.decoding.enter(bytes));
    if (!memory.isFull) return;
    this.endLoad!();
    throw new KvorumError("overloaded");
  }

  /** Calls `end` when the load ends or stalls. */
  #holdWhileLoading(end: () => void): void {
    const { caller, pacer } = this.#object.host;
    const endEarlier = this.endLoad;
    const timer = caller.driver.clock.setTimer(pacer.stalledAfter, end);
    this.endLoad = () => {
      this.endLoad = null;
      timer.cancel();
      endEarlier?.();
      end();
    };
  }

  #awaitMemory(): void {
    const { memory, caller } = this.#object.host;
    const leave = memory.wait(() => {
      this.#stopWaiting!();
      this.#mayLoad = true;
      this.#object.resume();
      this.#mayLoad = false;
    });
    const check = (): void => {
      if (memory.isFull) this.#object.guard(() => this.#refuse());
      else timer = caller.driver.clock.setTimer(MAX_WAIT_MS, check);
    };
    let timer = caller.driver.clock.setTimer(MAX_WAIT_MS, check);
    this.#stopWaiting = () => {
      this.#stopWaiting = null;
      timer.cancel();
      leave();
    };
  }

  #refuse(): void {
    const { host, name, queue } = this.#object;
    this.#stopWaiting!();
    // A refusal is definite for a caller only if each copy of its call has been answered (../SPEC.md, S6).
    for (const task of queue.waiting)
      if (task.kind === "call" && !task.hasRun)
        for (; task.copies > 0; task.copies--) host.answer(task.from, task.request.number, AGAIN);
    const problem = `The server ${host.server} cannot load ${JSON.stringify(name)}: its heap is full, and its other objects are in use.`;
    this.#object.refuseLoad(refusal(new KvorumError("overloaded", problem, FULL_HEAP_HINT)));
  }

  /** The object leaves, and waits for nothing more. */
  close(): void {
    this.#stopWaiting?.();
    this.#ticket?.start();
  }
}
