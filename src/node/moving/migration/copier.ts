/**
 * Keeps a shard's shadow up to date from the replica on the same node: all keys once, and again those that
 * its history names (SPEC.md).
 */
import { binaryBytes } from "../../../core/bytes.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { EMPTY } from "../../../data/engine/keys/keys.ts";
import type { History } from "../../../data/engine/state/history.ts";
import { ROOM_POLL_MS } from "../../catalog/planner/fit.ts";
import type { OrderedReplica } from "../../replicas/log/ordered-replica.ts";
import type { MergingReplica } from "../../replicas/merging/merging-replica.ts";
import { Request } from "../../replicas/request.ts";
import type { ShardApplier } from "../../replicas/shard-applier.ts";
import type { MigrationContext } from "./context.ts";
import { copyKeys, type Job, PAGE, scanKeys, type Side } from "./copy-keys.ts";

const MAX_CHANGED_KEYS = 500_000;
const MAX_PASSES = 10;
const MAX_NAMED_KEYS = 10;

export class ShadowCopier {
  readonly source: OrderedReplica;
  /** Keys that the present pass has copied. */
  copied = 0;
  /** Why the shard cannot be copied. */
  problem: string | null = null;
  readonly #context: MigrationContext;
  readonly #keyspace: string;
  readonly #target: MergingReplica;
  readonly #changed = new Set<string>();
  /** The history has been read up to this revision. */
  #revision = -1;
  /** What is left of the pass. The target's keys are looked at too, as the source may have lost them. */
  #scans: { readonly side: Side; from: Uint8Array }[] = [];
  #passes = 0;
  /** Up to this index, the target's log may hold writes of unknown outcome, such as an earlier process's. */
  #unknownUpTo: number;
  #isBusy = false;
  #isStopped = false;

  constructor(context: MigrationContext, keyspace: string, source: OrderedReplica, target: MergingReplica) {
    this.#keyspace = keyspace;
    this.#context = context;
    this.source = source;
    this.#target = target;
    this.#unknownUpTo = target.machine.lastIndex;
  }

  get isScanning(): boolean {
    return this.#scans.length > 0;
  }

  /** As of the last `advance`: little enough is left to copy it within the pause. */
  get isNear(): boolean {
    return !this.isScanning && this.#changed.size <= PAGE;
  }

  /** As of the last `advance`: nothing is left to copy. */
  get isExact(): boolean {
    return !this.#isBusy && this.#scans.length + this.#changed.size === 0;
  }

  get #history(): History {
    return (this.source.applier as ShardApplier).history;
  }

  advance(): void {
    this.#readHistory();
    if (this.#isBusy || this.isExact || this.problem !== null) return;
    if (this.#target.appliedIndex < this.#unknownUpTo || !this.#context.space.takesWrites) return;
    this.#isBusy = true;
    this.#run(this.#copyPage(), []);
  }

  stop(): void {
    this.#isStopped = true;
  }

  #readHistory(): void {
    const history = this.#history;
    if (this.#revision < history.start) this.#beginPass();
    if (this.#revision === history.revision) return;
    const { events, upTo } = history.after(this.#revision, "", Infinity);
    this.#revision = upTo;
    for (const change of events.flatMap(({ changes }) => changes)) {
      if (change.kind === "flush") return this.#beginPass();
      this.#changed.add(change.key);
    }
    if (this.#changed.size > MAX_CHANGED_KEYS) this.#beginPass();
  }

  #beginPass(): void {
    if (++this.#passes > MAX_PASSES)
      this.problem = `its copy had to begin ${MAX_PASSES} times: it changes faster than it is copied, or is flushed`;
    this.#revision = this.#history.revision;
    this.#changed.clear();
    this.#scans = [
      { side: "target", from: EMPTY },
      { side: "source", from: EMPTY },
    ];
    this.copied = 0;
  }

  *#copyPage(): Job {
    const scans = this.#scans;
    const [scan] = scans;
    const { isResharded } = this.source.applier as ShardApplier;
    const [next, keys] =
      scan === undefined ? [null, this.#takeChanged()] : yield* scanKeys(scan.side, scan.from, isResharded);
    const problems = (yield* copyKeys(keys)).map(({ sentence }) => sentence);
    if (problems.length > 0)
      this.problem = `some keys cannot merge: ${problems.slice(0, MAX_NAMED_KEYS).join(", ")}`;
    if (scan?.side === "source") this.copied += keys.length;
    if (next === null) scans.shift();
    else scan!.from = next;
  }

  #takeChanged(): Uint8Array[] {
    const keys: Uint8Array[] = [];
    for (const key of this.#changed) {
      this.#changed.delete(key);
      if (keys.push(binaryBytes(key)) === PAGE) break;
    }
    return keys;
  }

  #run(job: Job, answered: readonly Reply[]): void {
    if (this.#isStopped) return;
    // Between rounds, because one page may hold collections of any size.
    if (this.#context.room().whyNotNow(this.#keyspace, [this.#target.group]) !== null) {
      this.#context.clock.setTimer(ROOM_POLL_MS, () => this.#run(job, answered));
      return;
    }
    const step = job.next(answered);
    if (step.done === true) {
      this.#isBusy = false;
      this.advance();
      return;
    }
    this.#readHistory();
    const replies: Reply[] = [];
    let open = step.value.length;
    let failed = false;
    for (const [at, { side, call }] of step.value.entries()) {
      const replica = side === "source" ? this.source : this.#target;
      const write = call.spec.access === "write";
      const operation = { kind: "command", ...call } as const;
      const wanted = {
        group: replica.group,
        operation,
        write,
        consistency: "stale",
        quorum: 1,
        deadline: Infinity,
      } as const;
      const request = new Request(wanted, null, (reply, failure) => {
        replies[at] = reply;
        failed ||= failure !== null || (side === "source" && reply instanceof Failure && reply.code !== null);
        if (--open === 0)
          this.#context.clock.defer(() => (failed ? this.#giveUpPage() : this.#run(job, replies)));
      });
      request.byLogTime = true;
      replica.take(request);
    }
  }

  #giveUpPage(): void {
    this.#isBusy = false;
    this.#unknownUpTo = this.#target.machine.lastIndex;
    this.#beginPass();
  }
}
