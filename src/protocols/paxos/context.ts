/**
 * The context shared by the parts of one machine: identity, time, journal, and the messages to send at the
 * end of the turn.
 */
import type { NodeId, WriteId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { everyAcceptor } from "../../core/replication/per-key.ts";
import { MAX_BATCH_BYTES } from "../../core/sizes.ts";
import { AcceptorJournal } from "./journal.ts";
import type { Effect, Entry, Load, Part, SlotReader, Timer } from "./messages.ts";

export interface PaxosOptions {
  readonly id: NodeId;
  /** The incarnation: drawn at each start, below 2^32. */
  readonly incarnation: number;
  /** An empty slot stays for so long, so that a proposer in doubt still finds its mark. */
  readonly grace: Millis;
  /** Keys that a sweep or a walk deals with at a time. */
  readonly pageKeys: number;
  /** The maximum number of marks in a value. */
  readonly maxMarks: number;
  /** The pace at which a move copies values to new acceptors. */
  readonly copyBytesPerSecond: () => number;
  /** False: the disk of a new acceptor cannot spare more for filling it. */
  readonly hasRoom: () => boolean;
}

export const DEFAULT_PAXOS_OPTIONS = {
  grace: 5000,
  pageKeys: 512,
  maxMarks: 16,
  copyBytesPerSecond: () => Infinity,
  hasRoom: () => true,
} as const;

/** Counters since the machine was created. */
export interface PaxosCounts {
  prepares: number;
  accepts: number;
  /** Rounds that answered reads without writing. */
  reads: number;
  /** Rounds that were lost to a higher ballot. */
  conflicts: number;
  forgotten: number;
}

type Mail = Map<NodeId, Part[]>;

/** The size of a message part. A listing is always sent alone. */
export function sizeOf(body: Part["body"]): number {
  if (body.type === "listing") return MAX_BATCH_BYTES;
  const value = "value" in body ? body.value : null;
  return 32 + ("key" in body ? body.key.length : 0) + (value?.content.bytes.length ?? 0);
}

function isMajority(nodes: readonly NodeId[], counts: (node: NodeId) => boolean): boolean {
  let count = 0;
  for (const node of nodes) if (counts(node)) count++;
  return 2 * count > nodes.length;
}

export class PaxosContext {
  readonly options: PaxosOptions;
  readonly journal: AcceptorJournal;
  readonly emit: (effect: Effect<never>) => void;
  readonly counts: PaxosCounts = { prepares: 0, accepts: 0, reads: 0, conflicts: 0, forgotten: 0 };
  readonly unreachable = new Set<NodeId>();
  readonly isUp = (node: NodeId): boolean => !this.unreachable.has(node);
  now: Millis = 0;
  /** See H9 of core/replication/machine.ts. */
  roundTrip: Millis = 0;
  /** The wall clock less `now`, at the last flush. */
  wallOffset = 0;
  readonly #prompt: Mail = new Map();
  readonly #held: Mail = new Map();
  readonly #loads: Load[] = [];

  constructor(options: PaxosOptions, log: readonly Entry[], store: SlotReader, emit: PaxosContext["emit"]) {
    this.options = options;
    this.emit = emit;
    this.journal = new AcceptorJournal(log, store, emit);
  }

  get wall(): number {
    return Math.floor(this.now + this.wallOffset);
  }

  get everyone(): readonly NodeId[] {
    return everyAcceptor(this.journal.acceptors);
  }

  isQuorum(counts: (node: NodeId) => boolean): boolean {
    const { members, next } = this.journal.acceptors;
    return isMajority(members, counts) && (next === null || isMajority(next, counts));
  }

  /** `held`: only once all changes so far are durable. */
  send(to: NodeId, part: Part, held: boolean): void {
    const mail = held ? this.#held : this.#prompt;
    if (mail.get(to)?.push(part) === undefined) mail.set(to, [part]);
  }

  /** Runs the load once the store has all changes so far. */
  load(load: Load): void {
    this.#loads.push(load);
  }

  setTimer(timer: Timer, min: Millis, max = min): void {
    this.emit({ type: "set-timer", timer, min, max });
  }

  flush(): void {
    this.#post(this.#prompt, {});
    const after = this.journal.seal();
    this.#post(this.#held, { after });
    for (const load of this.#loads.splice(0)) this.emit(Object.assign(load, { after }));
  }

  #post(mail: Mail, when: { readonly after?: WriteId }): void {
    if (mail.size === 0) return;
    const { acceptors, floor } = this.journal;
    for (const [to, parts] of mail) {
      let from = 0;
      let bytes = 0;
      for (let end = 1; end <= parts.length; end++) {
        bytes += sizeOf(parts[end - 1]!.body);
        if (bytes < MAX_BATCH_BYTES && end < parts.length) continue;
        const message = { epoch: acceptors.epoch, floor, parts: parts.slice(from, end) };
        this.emit({ type: "send", to, message, ...when });
        from = end;
        bytes = 0;
      }
    }
    mail.clear();
  }
}
