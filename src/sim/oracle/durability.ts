/**
 * At every acknowledgement, the stated number of disks has the write. No protocol is asked: a disk has a
 * write if its key, and in a log of commands also its last argument, were among the bytes that became durable
 * there while the write was under way. That is exact for unique values; where they repeat, a concurrent write
 * can stand in for a missing one.
 */
import type { Millis } from "../../core/replication/machine.ts";
import { isMonotonic, promisesOf, type ReplicationChoice } from "../../core/replication/replications.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { ACCEPTED, refused, type Verdict } from "../checkers/verdict.ts";
import { textOf } from "../operations/workload.ts";

/** Enough to tell large values apart. */
const MAX_MARK_BYTES = 48;

export interface PendingWrite {
  readonly call: CommandCall;
  readonly marks: readonly Uint8Array[];
  /** The machines on whose disks the write has become durable. */
  readonly disks: Set<string>;
}

export class DurabilityChecker {
  readonly #choices: readonly ReplicationChoice[];
  readonly #logsCommands: boolean;
  #pending: PendingWrite[] = [];
  #verdict: Verdict = ACCEPTED;
  /** How many acknowledgements were judged. */
  checked = 0;

  /** `choices`: every replication setting that the keyspace has during the history. */
  constructor(choices: readonly ReplicationChoice[]) {
    this.#choices = choices;
    this.#logsCommands = choices.every(({ replication }) => promisesOf(replication).ordered);
  }

  /** Returns null unless the call writes a single key. A multi-key write may be logged as other commands. */
  begin(call: CommandCall): PendingWrite | null {
    const { spec, args } = call;
    const [keyAt, another] = spec.access === "write" ? spec.keys(args) : [];
    if (keyAt === undefined || another !== undefined) return null;
    const parts = this.#logsCommands ? [args[keyAt]!, args.at(-1)!] : [args[keyAt]!];
    const write = {
      call,
      marks: parts.map(markOf),
      disks: new Set<string>(),
    };
    this.#pending.push(write);
    return write;
  }

  onDurable(host: string, bytes: Uint8Array): void {
    for (const { marks, disks } of this.#pending)
      if (!disks.has(host) && marks.every((mark) => contains(bytes, mark))) disks.add(host);
  }

  /** `reply`: undefined if there was none. `stated`: the number of disks guaranteed. */
  end(write: PendingWrite, reply: Reply | undefined, stated: number, time: Millis): void {
    this.#pending = this.#pending.filter((other) => other !== write);
    if (reply === undefined || reply instanceof Failure || !this.#mustBeStored(reply)) return;
    this.checked++;
    const { call, disks, marks } = write;
    if (disks.size >= stated || this.#verdict.ok !== true) return;
    this.#verdict = refused(
      `a write was acknowledged with ${disks.size} of the ${stated} disks that are promised`,
      [
        `${call.spec.name} ${marks.map(textOf).join(" ")} at ${Math.round(time)} ms`,
        `durable at: ${[...disks].join(", ") || "no machine"}`,
      ],
    );
  }

  verdict(): Verdict {
    return this.#verdict;
  }

  /** Protocols that store states, not commands, need not store anything for a write that changes nothing. */
  #mustBeStored(reply: Reply): boolean {
    if (this.#logsCommands) return true;
    return reply !== 0 && reply !== null && !this.#choices.some(({ conflicts }) => isMonotonic(conflicts));
  }
}

/** A view of a short array would move it off V8's heap, which costs more than the whole check. */
const markOf = (part: Uint8Array): Uint8Array =>
  part.length > MAX_MARK_BYTES ? part.slice(0, MAX_MARK_BYTES) : part;

function contains(bytes: Uint8Array, part: Uint8Array): boolean {
  if (part.length === 0) return true;
  const first = part[0];
  for (let at = 0; at + part.length <= bytes.length; at++) {
    if (bytes[at] !== first) continue;
    let same = 1;
    while (same < part.length && bytes[at + same] === part[same]) same++;
    if (same === part.length) return true;
  }
  return false;
}
