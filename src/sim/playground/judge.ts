/**
 * Runs the linearizability checker on what the visitor's clients saw. An operation and its retries count as
 * one.
 */
import type { RecordWriter } from "../../core/records.ts";
import { isMerging } from "../../core/replication/replications.ts";
import type { Reply } from "../../core/reply.ts";
import { PEER_VERSION } from "../../core/world.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { type RunStep, ShardMachine } from "../../data/shard/apply.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import { firstByteOf } from "../../io/storage/state/record-index.ts";
import { checkLinearizability } from "../checkers/consistency/linearizability.ts";
import { type Compiled, type Model, REFUSED } from "../checkers/models/model.ts";
import type { HistoryEvent, Operation } from "../history/event.ts";
import { pairOperations } from "../history/pair.ts";
import { keysOf, parseCommand } from "./command.ts";
import type { Judgement, OperationView } from "./frame.ts";
import type { Setup } from "./history.ts";
import { bytesOf, plainReply, textOf } from "./text.ts";
import { readKey, runAtOnce } from "./values.ts";
import { initialKeys, MAX_VALUE_BYTES } from "./world.ts";

interface Seen extends OperationView {
  readonly calls: readonly CommandCall[];
  readonly keys: readonly string[];
  readonly readOnly: boolean;
}

/** Operations that no key connects with others. */
interface Part {
  readonly keys: readonly string[];
  readonly seen: readonly Seen[];
}

/**
 * The commands that are checked. Their replies depend only on values, not on time, randomness, versions or
 * the order of a hash's fields.
 */
const JUDGED: ReadonlySet<string> = new Set(
  `get set setnx getset getdel mget mset msetnx append strlen incr incrby decr decrby del unlink exists type
  sadd srem smembers sismember scard smove hset hsetnx hget hmget hgetall hdel hincrby hlen hexists
  lpush rpush lpop rpop lrange llen lindex lmove zadd zrem zscore zincrby zcard zrank zrange`.split(/\s+/),
);

const BUDGET = { steps: 50_000, memory: 1_000_000 };
/** The budget of one check with its explanation, which runs between two frames. A command costs 50 steps. */
const MAX_STEPS = 500_000;
const MAX_QUOTED = 4;

class TooMuchWork extends Error {}

const isJudged = ({ calls }: Seen): boolean =>
  calls.every(
    ({ spec, args }) =>
      JUDGED.has(spec.name) &&
      (spec.name !== "set" || args.slice(2).every((arg) => /^(nx|xx|get)$/i.test(textOf(arg)))),
  );

const undecided = (sentence: string): Judgement => ({ verdict: "undecided", sentence, operations: [] });

export function judge(operations: readonly OperationView[], setup: Setup): Judgement {
  const seen = operations.flatMap(seenOf);
  const keyless = seen.find(({ keys }) => keys.length === 0);
  if (keyless !== undefined) return undecided(`The checker cannot follow ${keyless.command}.`);
  const parts = partition(seen).filter((part) => part.seen.some(({ state }) => state === "ok"));
  const checked = parts.filter((part) => part.seen.every(isJudged));
  const skipped = parts.filter((part) => !checked.includes(part)).flatMap(({ keys }) => keys);
  const note =
    skipped.length === 0
      ? ""
      : ` Not checked, for commands that the checker does not cover: ${skipped.join(", ")}.`;
  if (checked.length === 0)
    return undecided(note.trim() || "There is no answered read or write to check yet.");
  const work = { left: MAX_STEPS };
  const initial = initialKeys(setup);
  let isDecided = true;
  for (const part of checked) {
    const culprits = contradictionIn(part, modelOf(part, initial, work));
    if (culprits === null) isDecided = false;
    else if (culprits.length > 0) {
      const risk = riskIn(culprits, setup) ?? riskIn(part.seen, setup);
      const sentence =
        explain(culprits) + (risk === undefined ? "" : ` That was never promised here: ${risk}.`);
      return { verdict: "violated", sentence, operations: culprits.map(({ id }) => id) };
    }
  }
  if (!isDecided) return undecided("Too many operations overlap to try all their orders.");
  const single = "A single copy of the data could have given the same answers";
  const [risk] = checked.flatMap((part) => riskIn(part.seen, setup) ?? []);
  return risk === undefined
    ? { verdict: "linearizable", sentence: `${single}.${note}`, operations: [] }
    : { verdict: "unpromised", sentence: `${single}, but ${risk}.${note}`, operations: [] };
}

/** Why these operations are not promised to be linearizable; undefined if they are. */
function riskIn(seen: readonly Seen[], setup: Setup): string | undefined {
  if (setup.protocol === "quorum") return riskOfQuorum(seen, setup);
  if (isMerging(setup.protocol))
    return `in a ${setup.protocol} keyspace a read may miss an acknowledged write`;
  return seen.flatMap((operation) => riskOf(operation, setup) ?? [])[0];
}

function riskOfQuorum(seen: readonly Seen[], { nodes, replicas = nodes, r, w, sloppy }: Setup): string {
  const majority = Math.floor(replicas / 2) + 1;
  const smallest = (isRead: boolean, usual = majority): number => {
    const sizes = seen.filter(({ readOnly }) => readOnly === isRead).map(({ quorum = usual }) => quorum);
    return sizes.length === 0 ? usual : Math.min(...sizes);
  };
  const [reads, writes] = [smallest(true, r), smallest(false, w)];
  if (reads + writes <= replicas)
    return `with R = ${reads} and W = ${writes} of ${replicas} replicas, a read may miss an acknowledged write`;
  return sloppy === true
    ? "in a sloppy quorum a read may miss a write that other nodes have taken for the replicas"
    : "although the quorums overlap, reads during a write can disagree, and concurrent writes are merged instead of ordered";
}

/** For protocols that order their writes. Null if the operation is promised to be linearizable. */
function riskOf(operation: Seen, { answer, ack }: Setup): string | null {
  const { readOnly, consistency = "linearizable", attempts, requestId } = operation;
  if (readOnly)
    return consistency === "linearizable" ? null : `a ${consistency} read may miss an acknowledged write`;
  if ((operation.ack ?? ack) === "primary" || answer === "first")
    return "a failover may lose a write that waited for only one disk";
  return attempts > 1 && !requestId ? "a retry without a request id may take effect twice" : null;
}

/** Empty for an operation that neither changed nor returned a value. */
function seenOf(view: OperationView): readonly Seen[] {
  const command = parseCommand(view.command);
  if (command.type !== "calls" || view.state === "failed") return [];
  const { calls } = command;
  const readOnly = calls.every(({ spec }) => spec.access === "read");
  const seen = { ...view, calls, readOnly, keys: keysOf(calls).map(textOf) };
  return readOnly && (view.state !== "ok" || !isJudged(seen)) ? [] : [seen];
}

function partition(all: readonly Seen[]): readonly Part[] {
  let groups: (readonly string[])[] = [];
  for (const { keys } of all) {
    const touched = groups.filter((group) => keys.some((key) => group.includes(key)));
    groups = [
      ...groups.filter((group) => !touched.includes(group)),
      [...new Set([...touched.flat(), ...keys])],
    ];
  }
  return groups.map((keys) => ({ keys, seen: all.filter((it) => keys.includes(it.keys[0]!)) }));
}

/** Returns the contradictory operations: empty if there are none, null if undecided. */
function contradictionIn({ seen }: Part, model: Model<SingleCopy>): readonly Seen[] | null {
  const events = seen.flatMap(
    ({ readOnly, state, invokedAt, completedAt, reply }, process): HistoryEvent[] => {
      const call = { process, f: readOnly ? "read" : "write", key: null };
      const invoke = { ...call, type: "invoke", value: null, time: invokedAt } as const;
      return state === "ok"
        ? [invoke, { ...call, type: "ok", value: JSON.stringify(reply), time: completedAt! }]
        : [invoke];
    },
  );
  try {
    // The sort is stable: within a millisecond, answers stay before new requests.
    const history = pairOperations(events.sort((a, b) => a.time - b.time));
    const whole = (operations: readonly Operation[]) => [{ label: "keys", operations }];
    const verdict = checkLinearizability(
      history,
      { name: "store", partition: whole, model: () => model },
      { budget: BUDGET },
    );
    if (verdict.ok === false)
      return seen.filter((_, i) => verdict.evidence.operations.some(({ process }) => process === i));
    return verdict.ok === true ? [] : null;
  } catch (error) {
    if (error instanceof TooMuchWork) return null;
    throw error;
  }
}

function modelOf(
  { keys, seen }: Part,
  initial: ReadonlyMap<string, string>,
  work: { left: number },
): Model<
  SingleCopy,
  Compiled & { readonly calls: readonly CommandCall[]; readonly output: Operation["output"] }
> {
  const known = new Map<string, { readonly copy: SingleCopy; readonly output: string }>();
  const writes = keys
    .filter((key) => initial.has(key))
    .map((key) => internalCall("set", bytesOf(key), bytesOf(initial.get(key)!)));
  return {
    init: runOn(EMPTY_COPY, writes, keys).copy,
    compile({ process, outcome, output }) {
      const { command, calls, readOnly } = seen[Number(process)]!;
      const expected = outcome === "ok" ? output : null;
      return {
        effect: command,
        signature: JSON.stringify([command, expected]),
        readOnly,
        calls,
        output: expected,
      };
    },
    step(state, { effect, calls, output }) {
      const situation = state.contents + effect;
      let next = known.get(situation);
      work.left -= next === undefined ? 50 * (calls.length + keys.length) : 1;
      if (work.left < 0) throw new TooMuchWork();
      if (next === undefined) {
        const { copy, replies } = runOn(state, calls, keys);
        next = { copy, output: JSON.stringify(plainReply(calls.length === 1 ? replies[0]! : replies)) };
        known.set(situation, next);
      }
      return output === null || output === next.output ? { ok: true, state: next.copy } : REFUSED;
    },
    key: ({ contents }) => contents,
    describe: ({ contents }) => contents,
  };
}

function explain(culprits: readonly Seen[]): string {
  const clauses = culprits.slice(-MAX_QUOTED).map(({ client, result, command, invokedAt }, i, quoted) => {
    const when = i === 0 ? "" : quoted[i - 1]!.completedAt! <= invokedAt ? "after that " : "meanwhile ";
    return `${when}${client} got ${result} for ${command}`;
  });
  const earlier =
    culprits.length > MAX_QUOTED
      ? `Of ${culprits.length} operations that contradict each other, the last: `
      : "";
  return `${earlier}${clauses.join("; ")}. No single copy that runs each operation once could have answered so.`;
}

// The reference model for clients' replies: one unreplicated in-memory shard that runs the real commands.

type Spaces = Map<string, Map<string, Uint8Array>>;

/** Immutable. */
interface SingleCopy {
  readonly spaces: Spaces;
  readonly meta?: Uint8Array;
  /** Equal where clients cannot tell two copies apart. */
  readonly contents: string;
}

const EMPTY_COPY: SingleCopy = { spaces: new Map(), contents: "" };

/** `keys`: all that the copy may have. */
function runOn(
  { spaces: before, meta }: SingleCopy,
  calls: readonly CommandCall[],
  keys: readonly string[],
): { readonly copy: SingleCopy; readonly replies: readonly Reply[] } {
  const spaces: Spaces = new Map(Array.from(before, ([name, space]) => [name, new Map(space)]));
  const records: RecordWriter = {
    get: (space, id) => spaces.get(space)?.get(id),
    firstByte: (space, id) => firstByteOf(records.get(space, id)),
    put: (space, id, value) =>
      spaces.set(space, (spaces.get(space) ?? new Map<string, Uint8Array>()).set(id, value)),
    delete: (space, id) => spaces.get(space)?.delete(id),
    drop: (space) => spaces.delete(space),
  };
  const machine = new ShardMachine(records, { history: { bytes: 0, changes: 0 }, ...(meta && { meta }) });
  const run = (call: CommandCall): Reply => {
    const operations = [{ kind: "command", ...call } as const];
    const batch = machine.start({
      time: 1,
      seed: 0,
      maxValueBytes: MAX_VALUE_BYTES,
      clusterVersion: PEER_VERSION,
      operations,
    });
    return runAtOnce<Extract<RunStep, { type: "done" }>>(
      batch,
      records,
      (space) => spaces.get(space)?.keys() ?? [],
    ).replies[0]!;
  };
  const replies = calls.map(run);
  const values = keys
    .map((key) => readKey(bytesOf(key), run))
    .map(({ type, value }) => [type, plainReply(value)]);
  return { replies, copy: { spaces, meta: machine.encodeMeta(), contents: JSON.stringify(values) } };
}
