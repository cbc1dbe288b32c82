/** The commands of locks: docs/guides/locks.md. */
import { MAX_WAITERS, placeLease } from "../../../api/types/lock/limits.ts";
import {
  claimAgain,
  heldBy,
  infoOf,
  infoReply,
  observeAgain,
  type Standing,
  standingOf,
  standingReply,
} from "../../../api/types/lock/replies.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure, OK, type Reply } from "../../../core/reply.ts";
import { failureOrNull, keyArg } from "../../engine/arguments/arguments.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { Args, Blocking, CommandSpec, ReadCommand } from "../../engine/contract.ts";
import { type CommandFacts, readCommand, writeCommand } from "../../engine/define.ts";
import { headerType } from "../../engine/records/header.ts";
import { EMPTY, findKey } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { DirectoryState, DIRECTORY } from "../directory/directory.ts";
import { checkToken } from "../directory/reading.ts";
import { type Claiming, parseClaim, parseInfo, parseOwner, parseRenewal, parseToken } from "./arguments.ts";
import { Lock } from "./lock.ts";
import type { Claim } from "./records.ts";

/** An owner's name in an error, which terminals and logs show: escaped as redis-cli does it. */
const shown = (owner: string): string =>
  `"${owner.replace(/[^ -~]|["\\]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`)}"`;

function fenced(lock: Lock, token: number): Failure {
  const [holder] = lock.holders();
  const now = holder === undefined ? "free" : heldBy(shown(holder.owner), holder.token, lock.root.holders);
  return new Failure(`FENCED Token ${token} does not hold the lock, which is ${now}.`, "fenced");
}

function tokenOrLocked({ held, token, holder, holderToken, holders }: Standing): Reply {
  if (held) return token;
  const by = heldBy(shown(binaryString(holder)), holderToken, holders);
  return new Failure(`LOCKED The lock is ${by}.`, "locked");
}

/** An owner has one claim, and asking again renews it, so a request can be retried after any failure. */
function claim(lock: Lock, asked: Claiming, time: number, waits: boolean): Standing | Failure {
  const { owner, ttl, permits = 1, value } = asked;
  let own = lock.claimOf(owner);
  if (own !== undefined && own.permits !== permits)
    return new Failure(`ERR ${shown(owner)} has claimed this lock in another mode; release it first`);
  if (own === undefined && (waits || lock.isFreeFor(permits))) {
    if (lock.root.waiters >= MAX_WAITERS)
      return new Failure(`ERR At most ${MAX_WAITERS} can wait for one lock.`, "too-large");
    own = lock.add({ owner, permits, value: value ?? EMPTY }, ttl);
  }
  const held = own !== undefined && own.granted > 0;
  if (own !== undefined) {
    lock.extend(own, held ? ttl : placeLease(ttl));
    if (value !== undefined) lock.setValue(own, value);
  }
  const [holder] = lock.holders();
  return {
    token: own?.token ?? 0,
    held,
    dueIn: lock.root.due - time,
    holders: lock.root.holders,
    holder: binaryBytes(holder!.owner),
    holderToken: holder!.token,
  };
}

/** Returns whether it held the lock. */
function release(lock: Lock, own: Claim | undefined): Reply {
  if (own === undefined) return 0;
  lock.remove(own);
  return own.granted > 0 ? 1 : 0;
}

function info(lock: Lock, _options: unknown, { clock }: ShardContext): Reply {
  const holders = [...lock.holders()];
  // A new holder or value raises the second number; without one, the holders can only become fewer.
  const state = `${holders.length}-${Math.max(0, ...holders.map(({ granted }) => granted))}`;
  return infoReply({
    state: binaryBytes(state),
    holders: holders.map(({ owner, token, permits, expiry, value }) => ({
      owner: binaryBytes(owner),
      token,
      permits,
      ttl: expiry - clock,
      value,
    })),
    waiting: lock.root.waiters,
  });
}

function waitInLine(args: Args): Blocking | null {
  const asked = parseClaim(args);
  if (asked instanceof Failure || asked.block === undefined) return null;
  return {
    timeout: asked.block,
    attempt: { name: ".lock-claim", args },
    repeatable: true,
    notYet(reply) {
      const standing = standingOf(reply);
      return standing.held ? null : claimAgain(standing, asked.ttl);
    },
    answer: (reply) => tokenOrLocked(standingOf(reply)),
    undo: () => ({ name: ".lock-leave", args: [args[0]!, args[1]!] }),
  };
}

function waitForChange(args: Args): Blocking | null {
  const options = parseInfo(args);
  if (options instanceof Failure) return null;
  const { after, block } = options;
  if (after === undefined || block === undefined) return null;
  return {
    timeout: block,
    line: `after ${after}`,
    repeatable: true,
    notYet: (reply) => observeAgain(infoOf(reply), after),
  };
}

interface LockDefinition<Parsed> extends CommandFacts {
  readonly arity: number;
  readonly parse: (args: Args) => Parsed | Failure;
  readonly run: (lock: Lock, parsed: Parsed, context: ShardContext) => Reply;
}

/** The descriptor fields common to all lock commands; `around` runs the command on its lock. */
function described<Parsed, Records extends RecordReader>(
  { parse, run, ...facts }: LockDefinition<Parsed>,
  around: (lock: Lock, run: () => Reply, records: Records) => Reply,
) {
  return {
    ...facts,
    cannotMerge: because("the sides of a partition would each grant the lock"),
    validate: (args: Args) => failureOrNull(parse(args)),
    run(records: Records, args: Args, context: ShardContext): Reply {
      const parsed = parse(args);
      if (parsed instanceof Failure) return parsed;
      const lock = Lock.open(records, context, keyArg(args, 0));
      return lock instanceof Failure ? lock : around(lock, () => run(lock, parsed, context), records);
    },
  };
}

const lockRead = <Parsed>(definition: LockDefinition<Parsed>): ReadCommand =>
  readCommand({
    cost: { work: "page", written: "nothing", reply: "value" },
    ...described(definition, (_lock, run) => run()),
  });

const lockWrite = <Parsed>(definition: LockDefinition<Parsed>): CommandSpec =>
  writeCommand({
    cost: { work: "page", written: "arguments", reply: "value" },
    // Any lock write may grant the lock to the next waiter.
    lasting: true,
    event: "g lock",
    ...described(definition, (lock, run, records: RecordWriter) => {
      lock.settle();
      const reply = run();
      if (!(reply instanceof Failure)) lock.save(records);
      return reply;
    }),
  });

/** A fence is a key and a token, whether a lock or a directory issued it. */
const orOfDirectory = (check: ReadCommand): ReadCommand => ({
  ...check,
  run(records, args, context: ShardContext) {
    const [key, token] = [keyArg(args, 0), parseToken(args)];
    const header = findKey(records, context, key);
    if (header === undefined || headerType(header) !== DIRECTORY || token instanceof Failure)
      return check.run(records, args, context);
    return checkToken(new DirectoryState(records, context, key), token);
  },
});

export const lockCommands: readonly CommandSpec[] = [
  lockWrite({
    id: 417,
    name: "lock.acquire",
    syntax: "key owner milliseconds [SHARED|PERMITS count] [VALUE value] [BLOCK timeout]",
    doc: ["lock", null, "Take a lock for the time of a lease, and get its fencing token"],
    arity: -4,
    parse: parseClaim,
    blocking: waitInLine,
    run(lock, asked, { time }) {
      const standing = claim(lock, asked, time, false);
      return standing instanceof Failure ? standing : tokenOrLocked(standing);
    },
  }),
  lockWrite({
    id: 418,
    name: "lock.renew",
    syntax: "key token milliseconds [VALUE value]",
    doc: ["lock", null, "Start the lease of a lock anew"],
    arity: -4,
    // A renewal needs no extra space, and a full disk must not make every holder lose its lease.
    frees: true,
    parse: parseRenewal,
    run(lock, { token, ttl, value }) {
      const own = lock.holder(token);
      if (own === undefined) return fenced(lock, token);
      lock.extend(own, ttl);
      if (value !== undefined) lock.setValue(own, value);
      return OK;
    },
  }),
  lockWrite({
    id: 419,
    name: "lock.release",
    syntax: "key token",
    doc: ["lock", null, "Give a lock up, to the next in line"],
    arity: 3,
    frees: true,
    parse: parseToken,
    run: (lock, token) => release(lock, lock.holder(token)),
  }),
  orOfDirectory(
    lockRead({
      id: 420,
      name: "lock.check",
      syntax: "key token",
      doc: [
        "lock",
        null,
        "Fail, with the whole transaction, unless a token holds its lock or a key of its directory",
      ],
      arity: 3,
      guard: true,
      parse: parseToken,
      run: (lock, token) => (lock.holder(token) === undefined ? fenced(lock, token) : OK),
    }),
  ),
  lockRead({
    id: 421,
    name: "lock.info",
    syntax: "key [AFTER state] [BLOCK timeout]",
    doc: ["lock", null, "Get the holders of a lock, or wait until they change"],
    arity: -2,
    parse: parseInfo,
    blocking: waitForChange,
    run: info,
  }),
  /** One attempt of LOCK.ACQUIRE; with BLOCK it joins the wait queue or stays in it. Answers a `Standing`. */
  lockWrite({
    id: 422,
    name: ".lock-claim",
    arity: -4,
    forClients: true,
    parse: parseClaim,
    run(lock, asked, { time }) {
      const standing = claim(lock, asked, time, asked.block !== undefined);
      return standing instanceof Failure ? standing : standingReply(standing);
    },
  }),
  /**
   * `key owner`: gives up the lock or the place in the wait queue, even if the owner never learnt its token.
   */
  lockWrite({
    id: 423,
    name: ".lock-leave",
    arity: 3,
    forClients: true,
    frees: true,
    parse: parseOwner,
    run: (lock, owner) => release(lock, lock.claimOf(owner)),
  }),
];
