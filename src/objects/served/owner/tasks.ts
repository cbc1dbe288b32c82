/** What waits in the queue of a served object, and who hands it out. */
import { type Answer, bytesOfText, isFollowing, type Request } from "../../../api/objects/messages.ts";
import { hash64 } from "../../../core/encoding/hash64.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Definition } from "../../classes/definition.ts";
import type { MethodMetrics } from "../../classes/telemetry/metrics.ts";
import type { TracedEnd } from "../../classes/telemetry/trace.ts";
import { PAGE_ORIGIN } from "../../classes/visit-calls.ts";
import type { ErrorRecord } from "../../state/errors.ts";
import type { DueIndex } from "../schedule/due-index.ts";
import type { Grant } from "../capacity/pool.ts";
import type { ServerScheduler } from "../capacity/scheduler.ts";
import type { Schedule } from "../schedule/schedule.ts";
import type { SocketConnection, SocketHook } from "./socket-connection.ts";
import type { Backend } from "../base/backend.ts";
import type { IdempotencyKey } from "../storage/kept-replies.ts";
import type { CallIdentity } from "../storage/replies.ts";
import { NO_ARGUMENTS, type Timer } from "../timers/table.ts";
import { uniqueId } from "../unique-id.ts";

export interface Measurement {
  readonly metrics: MethodMetrics;
  readonly startedAt: Millis;
  /** The parent of its commit: the method's span, or else the caller's. */
  traceparent: string | undefined;
  /** What the method threw. Timers, messages and sockets have no reply that tells. */
  error: ErrorRecord | null;
  onEnd: ((end: TracedEnd) => void) | null;
}

interface Queued<Stamp = number> {
  /** Unique among the object's tasks, and the same for all copies of a call. */
  readonly id: string;
  /** The cluster's time when it came about. Null for what an owner makes for itself. */
  readonly stamp: Stamp;
  /** What it counts towards the server's limit. */
  readonly bytes: number;
  /** Why the commit of its run was refused, or no server can run it. It then fails without running. */
  verdict: Error | null;
  /** The measurement of its method's latest run. */
  measurement?: Measurement | undefined;
}

export interface CallTask extends Queued, CallIdentity {
  readonly kind: "call";
  /** The latest copy and its sender, which gets the answer. */
  request: Request;
  from: string;
  /** The earlier copies from that sender, which have had no answer. */
  copies: number;
  args: Uint8Array | null;
  readonly receivedAt: Millis;
  readonly deadline: Millis;
  /** Its place in a long queue (`fair-order.ts`). */
  round: number;
  /** It has run here, and its commit has not been confirmed. */
  hasRun: boolean;
  /** Those of all its known runs (`Cause`). */
  readonly writes: { count: number };
  /** A commit of it had no known outcome. */
  isInDoubt: boolean;
  /** It only looks at the object: a read-only method, a follower or an inspection. */
  readonly isRead: boolean;
  key: IdempotencyKey | null;
  /** Counts it among the open calls of its client until it is settled (`../host/admission.ts`). */
  client: { open: number } | null;
}

/** A generator's turn to run up to its next `yield`, or what it has changed on the way. */
export interface StepTask extends Queued<null> {
  readonly kind: "step";
  readonly start: () => void;
  readonly onRefused: () => void;
  /** A step waits for it, so it passes the methods that wait for that step. */
  readsTables?: true;
  /** The backlog of a trigger that it works off, as the next owner would too. */
  backlog?: { readonly table: string; readonly method: string };
  /** The backlog whose rows it commits, and the key if that is one row. */
  passes?: { readonly table: string; readonly method: string; readonly key: string | undefined } | undefined;
}

const nothing = (): void => undefined;

export function stepTask(
  host: ObjectHost,
  start: StepTask["start"] = nothing,
  onRefused = nothing,
): StepTask {
  return {
    kind: "step",
    id: uniqueId(host.caller.driver),
    stamp: null,
    bytes: 0,
    verdict: null,
    start,
    onRefused,
  };
}

export interface SocketTask extends Queued {
  readonly kind: "socket";
  /** The socket's id. */
  readonly socket: string;
  /** Null for the `onClose` of a socket that a former owner had. */
  readonly connection: SocketConnection | null;
  /** It is known to have committed. */
  isDone: boolean;
  readonly hook: SocketHook;
  readonly message: string | Uint8Array | undefined;
}

export interface TimerTask extends Queued {
  readonly kind: "timer";
  readonly timer: Timer;
}

/** A change of the schedule that no method makes, such as the receipt of a message. */
interface UpdateTask extends Queued<null> {
  readonly kind: "update";
  readonly schedule: Schedule;
  readonly change: () => void;
}

/** An index entry that is due. It wakes the object, and is removed unless it is still valid. */
export interface DueTask extends Queued {
  readonly kind: "due";
  /** The slot with which it wakes its object, until the object takes that over. */
  slot: Grant | null;
}

export type Task = CallTask | StepTask | SocketTask | TimerTask | UpdateTask | DueTask;

/** The server, as the parts of an object see it. */
export interface ObjectHost extends Backend {
  /** The methods whose calls have awaited, for their own promise or for triggers or endings. */
  readonly awaitingMethods: Set<string>;
  readonly methodTimeout: Millis;
  readonly dueIndex: DueIndex;
  readonly scheduler: ServerScheduler;
  pin(name: string): () => void;
  /** The latest time at which a server may have died, as of a second ago. `checkForLoss` asks the directory now. */
  readonly lostAt: number;
  checkForLoss(): Promise<number>;
  take(name: string, task: Task): void;
  /** Ends a task. Only a call has somebody to answer. */
  settle(task: Task, answer: Answer | null): void;
  answer(to: string, number: number, answer: Answer): void;
}

/** What a task costs besides its arguments. */
const TASK_BYTES = 256;

export const callId = (origin: string, sequence: number): string => `${origin} ${sequence}`;

/**
 * Throws a definite `bad-request` unless the call may reach its method. A gateway has checked a page's arguments, but
 * perhaps with another build.
 */
export function checkCall(definition: Definition, { request, origin, args }: CallTask): void {
  definition.checkMethod(request.method);
  if (origin.startsWith(PAGE_ORIGIN))
    definition.checkVisitorCall(request.method, args!.length > NO_ARGUMENTS.length);
}

export function callTask(from: string, request: Request, now: Millis, definition: Definition): CallTask {
  const { kind, sequence, acknowledged, stamp, args, method } = request;
  const origin = request.origin || from;
  const isMade = request.origin !== "" && args !== null;
  return {
    kind: "call",
    id: callId(origin, sequence),
    stamp,
    bytes: TASK_BYTES + (args?.length ?? 0),
    verdict: null,
    origin,
    sequence,
    acknowledged,
    digest: isMade ? hash64(args, hash64(bytesOfText(method)).low).low : 0,
    request,
    from,
    copies: 0,
    args,
    receivedAt: now,
    deadline: now + request.timeout,
    hasRun: false,
    writes: { count: 0 },
    isInDoubt: false,
    isRead:
      kind === "call" || kind === "read"
        ? definition.isReadOnly(method)
        : isFollowing(kind) || kind === "inspect",
    key: null,
    client: null,
    round: 0,
    measurement: undefined,
  };
}

/** For two calls with one id. A method that runs again may make another call in the place of the first. */
export const isCopyOf = (copy: CallTask, known: CallTask): boolean =>
  copy.args !== null && known.args !== null
    ? copy.digest === known.digest
    : copy.from === known.from && copy.request.number === known.request.number;

/** What a task has that is not a call. */
export const event = (id: string, stamp: number, bytes = 0): Queued => ({
  id,
  stamp,
  bytes: TASK_BYTES + bytes,
  verdict: null,
});

/** It has one id at every owner. It counts no bytes, so that an object can queue it by itself. */
export const closeTask = (
  socket: string,
  connection: SocketConnection | null,
  stamp: number,
): SocketTask => ({
  kind: "socket",
  id: `${socket}.close`,
  stamp,
  bytes: 0,
  verdict: null,
  socket,
  connection,
  hook: "onClose",
  message: undefined,
  isDone: false,
});

/** Timers, updates, steps and the ends of sockets are few, and must not be lost. */
export const mayBeRefused = (task: Task): boolean =>
  task.kind !== "timer" &&
  task.kind !== "update" &&
  task.kind !== "step" &&
  (task.kind !== "socket" || task.hook !== "onClose");

/** The requests of followers stay open until there is news, so their waiting is no delay. */
export const isAwaitedCall = (task: Task): task is CallTask =>
  task.kind === "call" && !isFollowing(task.request.kind);

/** Whether it runs a stored timer or an ending. Background work only begins as a timer's task. */
export const isTimer = (
  task: Task,
): task is TimerTask & { readonly timer: { readonly isWork?: undefined } } =>
  task.kind === "timer" && !task.timer.isWork;

/** Nobody waits for such a task, so it needs a slot (../capacity/SPEC.md). */
export const isUnawaited = (task: Task): boolean =>
  task.kind === "update" || task.kind === "due" || isTimer(task);

/** Empty for a task that runs none. */
export function methodOf(task: Task): string {
  if (task.kind === "call") return task.request.method;
  return task.kind === "socket" ? task.hook : task.kind === "timer" ? task.timer.method : "";
}
