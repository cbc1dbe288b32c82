/** Keeps work that ends its process from ending one owner after another (SPEC.md). */
import { type Suspect, type Suspects, workText } from "../../../api/objects/crashes.ts";
import { type Answer, bytesOfText } from "../../../api/objects/messages.ts";
import { NotMineError } from "../../../client/directory/errors.ts";
import { type Backoff, delayAfter } from "../../../core/algorithms/backoff.ts";
import { hash64 } from "../../../core/encoding/hash64.ts";
import { isLeave } from "../../classes/visit-calls.ts";
import { scopes } from "../../state/calls/scope.ts";
import { refusal } from "../../state/errors.ts";
import { codeOfMigrations } from "../../state/steps.ts";
import { codeOfClass } from "../../state/values/inspect.ts";
import { bodyOf } from "../messaging/wire.ts";
import type { OwnedObject } from "../owner/owned-object.ts";
import type { CallTask, ObjectHost, Task } from "../owner/tasks.ts";
import { PausedError } from "../owner/paused-error.ts";
import { type Wait, WAITS } from "../owner/waits.ts";
import type { FirstRead } from "../storage/first-read.ts";
import { CrashRecord } from "./record.ts";

/** Each crash doubles it twice, since each attempt costs a server. */
const PAUSES: Backoff = { base: 2000, cap: 2_400_000 };
/** Well below what a node waits before it gives a dead server's objects away (../network/liveness.ts). */
const MIN_FAILOVER_MS = 50;
const MAX_MARKED_AT_ONCE = 64;

/** What a task does, named in the same way at every owner. */
interface Work extends Pick<Suspect, "kind" | "method" | "isWork"> {
  /** The cluster's time when it was first asked for. */
  readonly stamp: number;
  /** With the method, they identify it. So a caller that makes a call anew does not escape its pause. */
  readonly args: string | Uint8Array;
}

const LOAD: Work = { kind: "load", method: "", stamp: -Infinity, args: "" };

/** By then, other gateways have taken over the visits of one that died with its server. */
const ADOPTION_MS = 60_000;

/** Such a gateway gives each leave a new stamp, so its age cannot be told. */
const mayBeAdopted = (task: CallTask, { lostAt }: ObjectHost): boolean =>
  task.stamp < lostAt + ADOPTION_MS && isLeave(task.origin, task.sequence);

/** Null for a task that runs none of the class's code, or that no next owner would run again. */
function workOf(task: Task, host: ObjectHost): Work | null {
  // A backlog has no age, so it counts as older than any loss of a server.
  if (task.kind === "step" && task.backlog !== undefined)
    return { kind: "timer", method: task.backlog.method, isWork: true, stamp: 1, args: task.backlog.table };
  if (task.stamp === null) return null;
  const { stamp } = task;
  if (task.kind === "timer")
    return {
      kind: "timer",
      method: task.timer.method,
      isWork: task.timer.isWork,
      stamp,
      args: task.timer.args,
    };
  if (task.kind === "socket" && task.connection === null)
    return { kind: "socket", method: task.hook, stamp: -Infinity, args: task.socket };
  if (task.kind !== "call" || task.args === null) return null;
  const { kind, method } = task.request;
  if (kind === "call" || kind === "read")
    return { kind: "call", method, stamp: mayBeAdopted(task, host) ? -Infinity : stamp, args: task.args };
  if (kind !== "message") return null;
  try {
    const body = bodyOf(task.args);
    if (!("sequence" in body)) return null;
    // Its sender may have died too, and then makes a new request.
    return { kind, method, stamp: Math.min(stamp, Number(body.sentAt ?? stamp)), args: String(body.args) };
  } catch {
    // Its run tells the sender that it is malformed.
    return null;
  }
}

function hashText(value: string | Uint8Array): string {
  const { high, low } = hash64(typeof value === "string" ? bytesOfText(value) : value);
  return `${high.toString(36)}.${low.toString(36)}`;
}

const idOf = ({ kind, method, args }: Work): string => `${kind} ${method} ${hashText(args)}`;

export class CrashGuard {
  readonly #object: OwnedObject;
  /** Work from before this time may have run at a former owner. */
  readonly #arrivedAt: number;
  /** When this server last saw another go. Undefined until old work makes it ask, and null while it does. */
  #lostAt: number | null | undefined;
  #isRead = false;
  /** Null for the usual object, which has no suspects. */
  #watch: Watch | null = null;

  constructor(object: OwnedObject) {
    this.#object = object;
    this.#arrivedAt = object.host.time() - MIN_FAILOVER_MS;
  }

  /**
   * Returns what runs the constructor and the migration. That rejects with `PausedError`, or for a server that is not
   * the owner with `NotMineError`, if they must not run here now.
   */
  beforeLoad(
    isOwner: boolean,
    first: Promise<FirstRead>,
    wasAsleep: boolean,
  ): <R>(load: () => Promise<R>) => Promise<R> {
    const { host, name, queue } = this.#object;
    const stored = this.#isRead
      ? null
      : first.then(({ mayHaveCrashes }) => (mayHaveCrashes ? CrashRecord.read(host, name) : null));
    stored?.catch(() => undefined);
    // The objects of a server that has just died keep an owner while this one is up, so the last survey suffices.
    if (wasAsleep && host.lostAt > 0) this.#lostAt ??= host.lostAt;
    const stamp = queue.waiting.reduce((first, task) => Math.min(first, stampOf(task, host)), Infinity);
    const asked = isOwner && stamp < this.#arrivedAt ? this.#askForLoss() : null;
    // A deletion needs the hash, but none of the class's code.
    if (this.#isRead && !queue.waiting.some(isDeletion)) this.#checkLoad();
    return async (load) => {
      const suspects = await stored;
      if (!isOwner && suspects?.size) throw new NotMineError(name);
      if (!isOwner) return load();
      if (suspects !== null && suspects.size > 0) this.#watched(suspects);
      this.#isRead = true;
      await asked;
      this.#checkLoad();
      if (!this.#isInherited(stamp) && this.#find(LOAD) === undefined) return load();
      await this.#mark(LOAD);
      try {
        return await load();
      } finally {
        this.#unmark(idOf(LOAD), true);
        // In the same write.
        this.#markWaiting();
      }
    };
  }

  #checkLoad(): void {
    const pause = this.#pauseOf(LOAD);
    if (pause !== null) throw pause;
  }

  /**
   * A task waits for its mark, or for the end of its pause. A message, and a call that cannot wait so long, get the
   * pause as their verdict instead.
   */
  waitOf(task: Task): Wait | null {
    const work = this.#suspectWork(task);
    if (work === null) return null;
    const pause = this.#pauseOf(work);
    if (pause === null) return this.#awaitsMark(task, work) ? WAITS.mark : null;
    if (task.kind !== "call" || (work.kind !== "message" && pause.isWaitedOutBy(task, this.#object.host)))
      return { reason: pause.message, isLong: true, cause: "paused", until: pause.until };
    task.verdict = refusal(pause);
    return null;
  }

  #awaitsMark(task: Task, work: Work): boolean {
    const isKnown = this.#find(work) !== undefined;
    if (!isKnown && typeof this.#lostAt !== "number") {
      if (this.#lostAt === undefined) void this.#askForLoss();
      return true;
    }
    if (!isKnown && !this.#isInherited(work.stamp)) return false;
    const [id, { own, tasks, record }] = [idOf(work), this.#watched()];
    if (!own.has(id)) {
      void this.#mark(work);
      this.#markWaiting();
    }
    tasks.set(task, id);
    return record.unwritten.has(id);
  }

  onSettled(task: Task, answer: Answer | null): void {
    if (this.#watch !== null && isDeletion(task) && answer?.kind === "returned") this.#forget(this.#watch);
    const isReply = answer?.kind === "returned" || answer?.kind === "threw";
    this.clear(task, task.kind === "call" ? isReply : answer === null);
  }

  /** A later death is not counted against the task. If it `hasRun` without harm, neither are the earlier ones. */
  clear(task: Task, hasRun = true): void {
    const id = this.#watch?.tasks.get(task);
    if (id === undefined) return;
    this.#watch!.tasks.delete(task);
    this.#unmark(id, hasRun);
  }

  /** Lets a timer, background work or a backlog run now. Its crashes still count if it ends this server too. */
  endPause({ method, args }: { readonly method: string; readonly args: string }): void {
    const id = idOf({ kind: "timer", method, args, stamp: 0 });
    const suspect = this.#watch?.record.suspects.get(id);
    if (suspect?.isRunning === false)
      void this.#watch!.record.set(id, { ...suspect, at: this.#object.host.time() });
  }

  /** A deleted object takes its pauses with it. */
  #forget({ own, record }: Watch): void {
    for (const id of record.suspects.keys()) if (!own.has(id)) void record.set(id, null);
  }

  /** Null for the usual task, which is new and like no suspect. */
  #suspectWork(task: Task): Work | null {
    const mayBeOld =
      task.kind !== "call" ||
      task.stamp < this.#arrivedAt ||
      task.request.kind === "message" ||
      mayBeAdopted(task, this.#object.host);
    if (!this.#isRead || task.verdict !== null || (!mayBeOld && !this.#watch?.record.suspects.size))
      return null;
    // A call whose key has a reply does not run.
    const work = task.kind === "call" && task.key?.value ? null : workOf(task, this.#object.host);
    return work !== null && (work.stamp < this.#arrivedAt || this.#find(work) !== undefined) ? work : null;
  }

  #isInherited(stamp: number): boolean {
    return stamp < this.#arrivedAt && stamp <= (this.#lostAt ?? -Infinity);
  }

  async #askForLoss(): Promise<void> {
    if (typeof this.#lostAt === "number") return;
    this.#lostAt = null;
    this.#lostAt = await this.#object.host.checkForLoss();
    this.#object.takeBack();
  }

  #find(work: Work): Suspect | undefined {
    if (!this.#watch?.record.suspects.size) return undefined;
    const suspect = this.#watch.record.suspects.get(idOf(work));
    // The mark of an earlier call like this one, which had ended when its server did.
    return suspect?.crashes === 0 && work.stamp > suspect.at ? undefined : suspect;
  }

  /** Counts a crash if a former owner has left the work's mark. Null if the work may run. */
  #pauseOf(work: Work): PausedError | null {
    let suspect = this.#find(work);
    if (suspect === undefined || this.#watch!.own.has(idOf(work))) return null;
    const { host, name } = this.#object;
    const { code, record } = this.#watch!;
    const isNew = suspect.isRunning;
    if (isNew) {
      const crashes = suspect.crashes + 1;
      // The jitter parts innocent work from the culprit with which it has died.
      const pause = delayAfter(2 * crashes - 1, PAUSES) * (1 + host.caller.driver.random.next() / 2);
      // A caller's calls get here one after the other, so pauses that began only now would add up.
      suspect = { ...suspect, crashes, isRunning: false, at: Math.ceil(this.#arrivedAt + pause), code };
      void record.set(idOf(work), suspect);
    }
    // A deploy may have brought the fix.
    if (suspect.at <= host.time() || suspect.code !== code) return null;
    const subject = `${workText(work)} of ${JSON.stringify(name)} in "${host.names.keyspace}"`;
    const pause = new PausedError(subject, suspect);
    if (isNew) host.report(pause, name, work.method);
    scopes()
      .witness?.()
      ?.onPause(pause.message, pause.until - host.time());
    return pause;
  }

  #mark(work: Work): Promise<void> {
    const [id, { own, record, code }] = [idOf(work), this.#watched()];
    const { kind, method, isWork } = work;
    const [crashes, at] = [this.#find(work)?.crashes ?? 0, this.#object.host.time()];
    own.add(id);
    const written = record.set(id, { kind, method, isWork, crashes, isRunning: true, at, code });
    if (work !== LOAD) void written.finally(() => this.#object.takeBack());
    return written;
  }

  /** Marks inherited work ahead of its turn, so that a backlog shares its writes. Known suspects run one by one. */
  #markWaiting(): void {
    for (const task of this.#object.queue.waiting.slice(0, MAX_MARKED_AT_ONCE)) {
      const work = this.#suspectWork(task);
      if (work === null || !this.#isInherited(work.stamp) || this.#find(work) !== undefined) continue;
      void this.#mark(work);
      this.#watched().tasks.set(task, idOf(work));
    }
  }

  #unmark(id: string, hasRun: boolean): void {
    const { own, record } = this.#watched();
    if (!own.delete(id)) return;
    const suspect = record.suspects.get(id)!;
    void record.set(id, hasRun || suspect.crashes === 0 ? null : { ...suspect, isRunning: false });
  }

  #watched(suspects?: Suspects): Watch {
    const { host, name } = this.#object;
    const { Class, migrations } = host.definition;
    return (this.#watch ??= {
      record: new CrashRecord(host, name, suspects ?? new Map()),
      code: hashText(codeOfClass(Class) + codeOfMigrations(migrations)),
      own: new Set(),
      tasks: new Map(),
    });
  }
}

interface Watch {
  readonly record: CrashRecord;
  readonly code: string;
  /** The work that this owner has marked, and the tasks that do it. */
  readonly own: Set<string>;
  readonly tasks: Map<Task, string>;
}

const isDeletion = (task: Task): boolean => task.kind === "call" && task.request.kind === "delete";

const stampOf = (task: Task, host: ObjectHost): number => workOf(task, host)?.stamp ?? task.stamp ?? Infinity;
