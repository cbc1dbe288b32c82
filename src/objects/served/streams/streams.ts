/** The open streams of one server. Each keeps its object from becoming idle. */
import { type Answer, NO_BYTES, type Request } from "../../../api/objects/messages.ts";
import { pullOf } from "../../../api/objects/streams.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { recordOf, refusal } from "../../state/errors.ts";
import { returned } from "../network/answers.ts";
import { MAX_STREAMS } from "../options.ts";
import type { CallTask } from "../owner/tasks.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import { uniqueId } from "../unique-id.ts";
import { OpenStream, type SourceOf, type StreamHost } from "./stream.ts";
import { type Batch, interrupted, opening } from "./wire.ts";

export class OpenStreams {
  /** The option `streamTimeout`. */
  readonly timeout: Millis;
  readonly #host: StreamHost;
  readonly #open = new Map<string, OpenStream>();
  /** The ids of the read-only ones, by their call, which has no stored reply. */
  readonly #ofReads = new Map<string, string>();
  /** Those that the class has to allow, by the state of their object. */
  readonly #checked = new WeakMap<LoadedState, Set<OpenStream>>();

  constructor(host: StreamHost, timeout: Millis) {
    this.#host = host;
    this.timeout = timeout;
  }

  get isFull(): boolean {
    return this.#open.size >= MAX_STREAMS;
  }

  /** Returns the reply to the call. Its method waits for the first pull, so that it runs once. Throws `overloaded`. */
  open(task: CallTask, loaded: LoadedState, sourceOf: SourceOf): Answer {
    const host = this.#host;
    const read = task.isRead ? `${task.id} ${task.digest} ${task.request.object}` : "";
    const known = this.#ofReads.get(read) ?? "";
    if (this.#open.get(known)?.isResumable === true) return opening(known, task.request.method);
    if (this.isFull) for (const each of this.#open.values()) each.closeIfEnded();
    if (this.isFull)
      throw refusal(
        new KvorumError("overloaded", `${MAX_STREAMS} streams are open at the server ${host.server}.`),
      );
    const id = uniqueId(host.caller.driver);
    const unpin = host.pin(task.request.object);
    const onGone = (): void => {
      this.#open.delete(id);
      if (this.#ofReads.get(read) === id) this.#ofReads.delete(read);
      this.#checked.get(loaded)?.delete(stream);
      unpin();
    };
    const stream = new OpenStream(host, task, sourceOf, onGone);
    this.#open.set(id, stream);
    if (task.isRead) this.#ofReads.set(read, id);
    if (task.request.allow !== undefined) {
      this.#checked.set(loaded, (this.#checked.get(loaded) ?? new Set<OpenStream>()).add(stream));
      stream.recheck(loaded.state);
    }
    return opening(id, task.request.method);
  }

  /** After a change, and before any generator sees it: ends the streams that the class no longer allows. */
  recheck(loaded: LoadedState): void {
    this.#checked.get(loaded)?.forEach((stream) => stream.recheck(loaded.state));
  }

  /** A read-only generator could go on, but nobody would tell it of a lost right. */
  onUnloaded(loaded: LoadedState, why: string): void {
    for (const stream of this.#checked.get(loaded) ?? [])
      stream.fail(interrupted(stream.task.request.method, why));
  }

  pull(sender: string, request: Request): void {
    const pull = pullOf(request.args ?? NO_BYTES);
    if (this.#open.get(pull.stream)?.pull(sender, request, pull) === true) return;
    const why = "its object has moved, or it was read before, or not for streamTimeout";
    const batch: Batch = { items: [], end: { ok: false, error: recordOf(interrupted(request.method, why)) } };
    this.#host.answer(sender, request.number, returned(JSON.stringify(batch)));
  }

  countOf(object: string): number {
    return [...this.#open.values()].filter(({ task }) => task.request.object === object).length;
  }

  isUnderWayIn(object: string): boolean {
    return [...this.#open.values()].some(
      ({ task, isUnderWay }) => isUnderWay && task.request.object === object,
    );
  }

  tick(): void {
    for (const stream of this.#open.values()) stream.tick(this.timeout);
  }

  /** The objects of the streams that are being read. */
  get objectsRead(): string[] {
    return [...this.#open.values()].flatMap(({ hasReader, task }) => (hasReader ? task.request.object : []));
  }

  close(): void {
    for (const stream of this.#open.values())
      stream.fail(interrupted(stream.task.request.method, "its server was closed"));
    this.#open.clear();
  }
}
