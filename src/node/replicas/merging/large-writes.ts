/**
 * Logs a large write piece by piece (data/merging/pieces.ts), each after the one before has its quorum. Later
 * writes to its keys wait in their order, and all other requests run between the pieces.
 */
import { binaryString } from "../../../core/bytes.ts";
import type { Seen } from "../../../core/replication/seen.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { type Pieces, piecesOf, type PieceSource, type MergingShard } from "../../../data/merging/index.ts";
import type { HostedReplica } from "../hosted.ts";
import { Request } from "../request.ts";

/** A write that runs in pieces, or waits for one. */
interface Turn {
  readonly request: Request;
  /** None: it concerns the whole shard. */
  readonly keys: readonly string[];
  /** Earlier turns that it waits for, and later ones that wait for it. */
  ahead: number;
  readonly behind: Turn[];
}

/** Beyond so many, a write that would have to wait is refused as overloaded. */
const MAX_TURNS = 100_000;

const PROGRESS_INTERVAL_MS = 500;

export class LargeWrites {
  readonly #replica: HostedReplica;
  readonly #log: (request: Request) => void;
  readonly #source: PieceSource;
  readonly #turns = new Set<Turn>();
  /** The latest turn of each key, and the latest of the whole shard. */
  readonly #lastOfKey = new Map<string, Turn>();
  #lastOfShard: Turn | null = null;
  #reportedAt = -Infinity;

  constructor(replica: HostedReplica, state: MergingShard, log: (request: Request) => void) {
    const { host, group } = replica;
    this.#replica = replica;
    this.#log = log;
    this.#source = {
      rules: () => ({
        conflicts: state.conflicts,
        maxValueBytes: host.maxValueBytes(group),
        now: host.proposalTime(),
      }),
      elementsOf: (key) => {
        let elements = 0;
        if (replica.isRunning) replica.guard(() => (elements = state.elementsOf(key)));
        return elements;
      },
    };
  }

  add(request: Request): void {
    const ahead = this.#turns.size === 0 ? null : this.#aheadOf(keysOf(request));
    if (ahead === null || ahead.size === 0) {
      const pieces = this.#logOrSplit(request);
      if (pieces !== null) this.#advance(this.#enter(request, []), pieces, null, 0);
    } else if (this.#turns.size < MAX_TURNS) this.#enter(request, [...ahead]);
    else request.fail("overloaded", "Writes wait for a large one.");
  }

  /** Returns the requests that will no longer be answered. */
  abandon(): Request[] {
    const requests = [...this.#turns].map(({ request }) => request);
    this.#turns.clear();
    return requests;
  }

  #aheadOf(keys: readonly string[]): Set<Turn> {
    const ahead = new Set(
      keys.length === 0 ? this.#lastOfKey.values() : keys.flatMap((key) => this.#lastOfKey.get(key) ?? []),
    );
    return this.#lastOfShard === null ? ahead : ahead.add(this.#lastOfShard);
  }

  #enter(request: Request, ahead: readonly Turn[]): Turn {
    const turn: Turn = { request, keys: keysOf(request), ahead: ahead.length, behind: [] };
    for (const { behind } of ahead) behind.push(turn);
    for (const key of turn.keys) this.#lastOfKey.set(key, turn);
    if (turn.keys.length === 0) this.#lastOfShard = turn;
    this.#turns.add(turn);
    // It is ordered here, and runs unless its deadline passes first.
    request.exposed = true;
    return turn;
  }

  #logOrSplit(request: Request): Pieces | null {
    const { operation } = request;
    const pieces = operation.kind === "command" ? piecesOf(operation, this.#source) : null;
    if (pieces === null) this.#log(request);
    return pieces;
  }

  /** Goes on even if the caller has stopped waiting: half a write would help nobody. */
  #advance(turn: Turn, pieces: Pieces, last: Reply, seen: Seen): void {
    const { request } = turn;
    const step = pieces.next(last);
    if (step.done === true) {
      request.succeed(step.value, seen);
      this.#leave(turn);
      return;
    }
    const { group, quorum, atLeast } = request;
    const operation = { kind: "command", ...step.value } as const;
    const wanted = { group, operation, write: true, quorum, atLeast, deadline: Infinity };
    this.#log(
      new Request(wanted, null, (reply, failure, shown) => {
        if (!this.#turns.has(turn)) return;
        if (failure === null && !(reply instanceof Failure)) {
          this.#reportProgress();
          this.#advance(turn, pieces, reply, shown ?? 0);
          return;
        }
        if (last !== null) request.giveUp("unknown", "A large write was interrupted.");
        else if (failure === null) request.succeed(reply, shown ?? 0);
        else request.fail(failure.error, failure.detail);
        this.#leave(turn);
      }),
    );
  }

  #reportProgress(): void {
    const now = this.#replica.host.clock.now();
    if (now - this.#reportedAt < PROGRESS_INTERVAL_MS) return;
    this.#reportedAt = now;
    for (const { request } of this.#turns) request.advance(now);
  }

  /** Ends the turn, and starts the writes that waited only for it. */
  #leave(first: Turn): void {
    const ended = [first];
    for (const turn of ended) {
      if (!this.#turns.delete(turn)) return;
      for (const key of turn.keys) if (this.#lastOfKey.get(key) === turn) this.#lastOfKey.delete(key);
      if (this.#lastOfShard === turn) this.#lastOfShard = null;
      for (const next of turn.behind) {
        if (--next.ahead > 0) continue;
        const pieces = next.request.settled ? null : this.#logOrSplit(next.request);
        if (pieces === null) ended.push(next);
        else this.#advance(next, pieces, null, 0);
      }
    }
  }
}

function keysOf({ operation }: Request): readonly string[] {
  if (operation.kind !== "command") return [];
  const { spec, args } = operation;
  return spec.keys(args).map((at) => binaryString(args[at]!));
}
