/**
 * A run: pipelined commands that would wait for each other at every change of shard, and are sent together instead
 * (SPEC.md). It only saves time. Whatever it has not done is then sent one by one.
 */
import { binaryString } from "../../core/bytes.ts";
import { isDefinite } from "../../core/errors.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { MAX_BATCH_BYTES } from "../../core/sizes.ts";
import type { CommandSpec } from "../../data/engine/contract.ts";
import { type DatabaseCall, databaseKeysOf } from "../../data/engine/database-call.ts";
import type { CallOptions, KvorumNode } from "../../node/api.ts";
import { readTwice } from "../../node/requests/read-twice.ts";
import type { Route } from "./lanes.ts";
import { LONG_STRETCH } from "./order.ts";

const MAX_COMMANDS = 256;
const MIN_COMMANDS = 4;
/** A run takes two or three rounds, so it gains nothing over fewer waits. */
const MIN_WAITS = 2;

export interface Member {
  readonly route: Route | null;
  readonly call: DatabaseCall;
  readonly options: CallOptions;
  readonly bytes: number;
  /** A run with it has failed. */
  isSingle: boolean;
}

/** Whether the command does in a transaction just what it does alone, at a bounded cost. */
function fitsRun({ route, call: { spec, args }, options, isSingle }: Member): boolean {
  if (isSingle || route === null || route.logLane === null || options.ack !== undefined) return false;
  if (route.isClusterAware && typeof route.logLane === "number") return false;
  // Locks and queues, which Redis lacks, change without a new version, and so do the groups of streams.
  const [family, since = null] = spec.doc ?? [];
  if (since === null || (family === "stream" && spec.access === "read")) return false;
  return spec.cost.work !== "operands" && (spec.acrossShards !== undefined || spec.keys(args).length === 1);
}

/** Blocked clients are served after each command, but only after a whole transaction. */
const mayWake = ({ access, doc }: CommandSpec): boolean =>
  access === "write" && (doc![0] === "list" || doc![0] === "sorted-set");

const wouldWait = (earlier: Route, later: Route): boolean =>
  earlier.access === "read" && later.access === "read"
    ? earlier.lane !== later.lane && !later.isClusterAware
    : earlier.logLane !== later.logLane;

/** The runs of one connection. */
export class Runs {
  /** Shrinks while keys change under runs of reads, so that few are read in vain. */
  #limit = MAX_COMMANDS;

  /** The first of the waiting commands, at most `room`; null unless they are worth a run. */
  gather<M extends Member>(waiting: (others: number) => M | null, room: number): readonly M[] | null {
    const members: M[] = [];
    const pushed = new Set<string>();
    let waits = 0;
    for (let stretch = 0, bytes = 0; members.length < Math.min(room, this.#limit);) {
      const next = waiting(members.length);
      if (next === null || !fitsRun(next) || (bytes += next.bytes) > MAX_BATCH_BYTES) break;
      if (pushed.size > 0 || mayWake(next.call.spec)) {
        const names = databaseKeysOf(next.call).map(({ key }) => binaryString(key));
        if (names.some((name) => pushed.has(name))) break;
        if (mayWake(next.call.spec)) pushed.add(names[0]!);
      }
      if (members.length > 0 && wouldWait(members.at(-1)!.route!, next.route!)) {
        waits++;
        stretch = 0;
      } else if (++stretch === LONG_STRETCH) break;
      members.push(next);
    }
    return waits < MIN_WAITS ? null : members;
  }

  /** Calls back with the replies of the first members: those that were done, or may have been. */
  send(node: KvorumNode, members: readonly Member[], options: CallOptions, done: Answered): void {
    const calls = members.map(({ call }) => call);
    const end: Answered = (replies) => {
      if (replies.length === 0) for (const member of members) member.isSingle = true;
      const limit = replies.length === calls.length ? 2 * this.#limit : 2 * replies.length;
      this.#limit = Math.min(MAX_COMMANDS, Math.max(MIN_COMMANDS, limit));
      done(replies);
    };
    if (calls.every(({ spec }) => spec.access === "read"))
      // The first read whose key has changed shows a later state than those before it, so it is in order too.
      readTwice(node, calls, options, (replies, unchanged) =>
        end(replies instanceof Failure ? [] : replies.slice(0, unchanged + 1)),
      );
    else
      node.transaction(calls, [], { ...options, isRun: true }, (outcome) => {
        if (!(outcome instanceof Failure)) end(outcome as readonly Reply[]);
        else end(isDefinite(outcome) ? [] : calls.map(() => outcome));
      });
  }
}

type Answered = (replies: readonly Reply[]) => void;
