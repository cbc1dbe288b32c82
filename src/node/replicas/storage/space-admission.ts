/**
 * Admits a write only if there is disk space for it, besides all that was admitted before and is not stored
 * yet.
 *
 * A short command such as COPY may write a lot, and how much shows only when it is applied. Until then it
 * reserves an estimate. A write that does not fit beside the reservations waits for them to end, and so do
 * the later writes of its shard. So pipelines get slower towards the reserve, and end there, with one write
 * beyond it at most.
 *
 * Several large writes after a series of small ones can still exceed the reserve. A shard continues without a full
 * replica that it does not need, but refuses COPY and the like while that replica holds more than
 * `limits.maxOverlayBytes` that it cannot store.
 *
 * `without-room.ts` says what is admitted all the same.
 */
import type { GroupId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Clock } from "../../../core/world.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { amplifiesWrites, MAX_WRITTEN_BYTES, maxBytesWritten } from "../../../data/engine/limits/cost.ts";
import { callsOf, type Operation } from "../../../data/engine/log/batch.ts";
import { stepOf } from "../log/admission.ts";
import type { Request } from "../request.ts";
import { needsRoom, withoutNextJobs } from "./without-room.ts";

export interface SpaceAdmissionHost {
  readonly clock: Clock;
  /** Bytes above the reserve on this node's disk. */
  ownRoom(): number;
  /** The least of that among the other replicas without which the shard cannot take such a write. */
  othersRoom(group: GroupId, amplifies: boolean): number;
  /** Bytes that this node has applied so far. */
  applied(): number;
  /** Much data is being flushed to the store, where it will take less space than is reserved for it. */
  isFlushing(): boolean;
  clusterVersion(): number;
  /** Routes a write that has waited. */
  submit(request: Request): void;
}

/** Smaller writes reserve nothing: they count as soon as they are on their way to the log. */
const SMALL_BYTES = 16 * 1024;
/** A write is in the log and in the store. */
const COPIES = 2;
/** However little such commands have written lately, the next one may write a large value. */
const MIN_ESTIMATE_BYTES = 8 * 1024 * 1024;
/** After this long without such commands, their past sizes no longer predict the next ones. */
const ESTIMATE_LIFETIME_MS = 1000;
const RETRY_MS = 20;
/** A write stops waiting before its deadline, whose error would be indefinite at another node. */
const DEADLINE_MARGIN_MS = 3 * RETRY_MS;

const OTHERS_FULL = "The disks of replicas that the shard needs are full.";
const WAITED_IN_VAIN = "The disk is nearly full, and earlier writes may need the rest.";

export class SpaceAdmission {
  readonly #host: SpaceAdmissionHost;
  /** Each in the order of submission. */
  readonly #queues = new Map<GroupId, Request[]>();
  #dequeued: Request | null = null;
  readonly #reservations = new Map<Request, number>();
  #reserved = 0;
  /**
   * What one amplifying command is expected to write: the limit at first, then less while they write little.
   */
  #estimate = MAX_WRITTEN_BYTES;
  #estimatedAt: Millis = -Infinity;
  #isDrainDeferred = false;
  #hasTimer = false;

  constructor(host: SpaceAdmissionHost) {
    this.#host = host;
  }

  /** True: writes of its shard are waiting, and it waits behind them. */
  queuesBehindOthers(request: Request): boolean {
    if (this.#queues.size === 0 || request === this.#dequeued || !this.#queues.has(request.group))
      return false;
    // Writes that hold reservations may be waiting for this step to free their keys.
    const { operation } = request;
    if (operation.kind === "transaction" && operation.step !== undefined && operation.calls.length === 0)
      return false;
    this.#enqueue(request);
    return true;
  }

  /** False: it was refused, or waits and will be submitted again. */
  admits(request: Request): boolean {
    const { operation } = request;
    const verdict = this.#judge(request);
    if (verdict === "passes") return true;
    if (verdict === "excepted") {
      request.operation = withoutNextJobs(operation, this.#host.clusterVersion());
      return true;
    }
    if (verdict === "waits") this.#enqueue(request);
    else if (verdict === "fits") {
      this.#reserve(
        request,
        this.#reservationFor(operation, argumentBytes(operation)),
        isAmplifying(operation),
      );
      return true;
    } else {
      const isOwn = this.#host.ownRoom() <= this.#host.othersRoom(request.group, isAmplifying(operation));
      request.fail("disk-full", isOwn ? "" : OTHERS_FULL);
    }
    return false;
  }

  /** For new and waiting writes alike: one that left its queue only to enter it again would do so without end. */
  #judge(request: Request): "passes" | "excepted" | "waits" | "fits" | "refused" {
    const { operation, group } = request;
    const known = argumentBytes(operation);
    const amplifies = isAmplifying(operation);
    const room = Math.min(this.#host.ownRoom(), this.#host.othersRoom(group, amplifies));
    const isSmall = known < SMALL_BYTES && !amplifies;
    if (isSmall && room >= 0) return "passes";
    if (!needsRoom(operation)) return room < 0 ? "excepted" : "passes";
    if (!isSmall && this.#mustWait(operation, this.#reservationFor(operation, known), room)) return "waits";
    return room < COPIES * known ? "refused" : "fits";
  }

  #mustWait(operation: Operation, bytes: number, room: number): boolean {
    if (this.#reserved + bytes <= room) return false;
    const reserved = this.#reserved - (stepOf(operation) === undefined ? 0 : this.#heldBytes());
    return reserved + bytes > room && (reserved > 0 || this.#host.isFlushing());
  }

  /** Writes that wait for held keys keep their space until a transaction ends, so its steps must not wait for that. */
  #heldBytes(): number {
    let held = 0;
    for (const [{ heldKey }, bytes] of this.#reservations) if (heldKey !== null) held += bytes;
    return held;
  }

  #reservationFor(operation: Operation, known: number): number {
    if (this.#host.clock.now() - this.#estimatedAt > ESTIMATE_LIFETIME_MS) this.#estimate = MAX_WRITTEN_BYTES;
    let bytes = 0;
    for (const { spec, args } of callsOf(operation))
      if (amplifiesWrites(spec.cost)) bytes += Math.min(this.#estimate, maxBytesWritten(spec.cost, args));
    return COPIES * (known + Math.min(bytes, MAX_WRITTEN_BYTES));
  }

  #reserve(request: Request, bytes: number, amplifies: boolean): void {
    const before = this.#host.applied();
    request.releaseSpace?.();
    this.#reserved += bytes;
    this.#reservations.set(request, bytes);
    request.releaseSpace = () => {
      request.releaseSpace = null;
      this.#reserved -= bytes;
      this.#reservations.delete(request);
      if (amplifies) this.#learn(this.#host.applied() - before);
      this.#deferDrain();
    };
  }

  /** `grown` includes what others wrote meanwhile, which errs on the safe side. */
  #learn(grown: number): void {
    const estimate = Math.max(MIN_ESTIMATE_BYTES, Math.ceil(this.#estimate / 2), grown);
    this.#estimate = Math.min(MAX_WRITTEN_BYTES, estimate);
    this.#estimatedAt = this.#host.clock.now();
  }

  #enqueue(request: Request): void {
    const queue = this.#queues.get(request.group) ?? [];
    // A write that is tried again comes before those that were submitted after it.
    const place = queue.findLastIndex(({ sequence }) => sequence < request.sequence) + 1;
    if (queue[place] !== request) queue.splice(place, 0, request);
    this.#queues.set(request.group, queue);
    this.#keepTimer();
  }

  #keepTimer(): void {
    if (this.#hasTimer || this.#queues.size === 0) return;
    this.#hasTimer = true;
    this.#host.clock.setTimer(RETRY_MS, () => {
      this.#hasTimer = false;
      this.#drain();
      this.#keepTimer();
    });
  }

  #deferDrain(): void {
    if (this.#isDrainDeferred || this.#queues.size === 0) return;
    this.#isDrainDeferred = true;
    this.#host.clock.defer(() => {
      this.#isDrainDeferred = false;
      this.#drain();
    });
  }

  /** Shards take turns: one that was served goes to the end of the map, where this loop meets it again. */
  #drain(): void {
    for (const [group, queue] of this.#queues) {
      const step = this.#heldBytes() === 0 ? -1 : queue.findIndex((each) => this.#isStepThatFits(each));
      const at = Math.max(0, step);
      const request = queue[at]!;
      const waits = !request.settled && this.#judge(request) === "waits";
      if (waits && request.deadline - this.#host.clock.now() > DEADLINE_MARGIN_MS) continue;
      queue.splice(at, 1);
      this.#queues.delete(group);
      if (queue.length > 0) this.#queues.set(group, queue);
      this.#dequeued = request;
      if (waits) request.fail("overloaded", WAITED_IN_VAIN);
      else this.#host.submit(request);
      this.#dequeued = null;
    }
  }

  #isStepThatFits(request: Request): boolean {
    return stepOf(request.operation) !== undefined && this.#judge(request) !== "waits";
  }
}

const amplifying = ({ spec }: CommandCall): boolean => amplifiesWrites(spec.cost);

const isAmplifying = (operation: Operation): boolean =>
  operation.kind === "command" ? amplifying(operation) : operation.calls.some(amplifying);

export function argumentBytes(operation: Operation): number {
  if (operation.kind === "command") return bytesOf(operation);
  let bytes = 0;
  for (const call of operation.calls) bytes += bytesOf(call);
  return bytes;
}

function bytesOf({ args }: CommandCall): number {
  let bytes = 0;
  for (let i = 0; i < args.length; i++) bytes += args[i]!.length;
  return bytes;
}
