/**
 * Runs commands and measures their cost (`cost.ts`). The meter intercepts record accesses and learns of CPU
 * work through `work.ts`. It sums a transaction's costs, signals when to pause, and rejects commands that
 * exceed a limit or meet damage. Rejection happens only before a command's first write, so no rollback is needed.
 *
 * Costs depend only on arguments and records, never on a cache or a clock, so all replicas reject the same
 * commands.
 */
import type { LoadedRange, RangeRequest, RecordWriter } from "../../../core/records.ts";
import { Failure, MapReply, type Reply, SetReply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import type { Args } from "../contract.ts";
import { COLLECTION_TOO_LARGE, COUNT_TOO_LARGE, storedFailure } from "../failures.ts";
import {
  type Account,
  isWork,
  PIECE,
  PIECE_WORK,
  running,
  stepsOfBytes,
  stepsOfName,
  type Task,
  type Work,
} from "../work.ts";
import {
  amplifiesWrites,
  type Cost,
  ELEMENT_BYTES,
  hasSmallReply,
  MAX_ELEMENTS,
  MAX_ENTRY_BYTES,
  MAX_LOADED_BYTES,
  MAX_LOGGED_ELEMENTS,
  MAX_REPLY_BYTES,
  MAX_REPLY_ELEMENTS,
  MAX_SCRIPT_ELEMENTS,
  MAX_STORED_ELEMENTS,
  MAX_UNPAUSED_WORK,
  MAX_WORK,
  MAX_WRITTEN_BYTES,
  ofProcess,
  RECORD_BYTES,
  SHORT_SCRIPT_BYTES,
} from "./cost.ts";

const MIB = 1024 * 1024;

const beyond = (what: string, advice: string): Failure =>
  new Failure(
    `ERR ${what}, the limit for a command or a transaction. It was not done. ${advice}`,
    "too-large",
  );

export const REPLY_TOO_LARGE = beyond(
  `The reply would exceed ${MAX_REPLY_BYTES / MIB} MiB`,
  "Ask for less at a time.",
);
const TOO_MANY_ELEMENTS = beyond(
  `The replies have more than ${MAX_REPLY_ELEMENTS} elements`,
  "Ask for less at a time.",
);
const TOO_MUCH_WORK = beyond(
  `The work would exceed ${MAX_WORK} steps`,
  "Use fewer or smaller keys at a time.",
);
const TOO_MUCH_LOADED = beyond(
  `The operands have more than ${MAX_LOADED_BYTES / MIB} MiB`,
  "Use fewer keys at a time.",
);
const TOO_MUCH_WRITTEN = beyond(
  `More than ${MAX_WRITTEN_BYTES / MIB} MiB would be written`,
  "Split the transaction.",
);
const TOO_MUCH_ACROSS_SHARDS = new Failure(
  `ERR The work would exceed ${MAX_UNPAUSED_WORK} steps, the limit for keys in several shards. It was not done. ` +
    "Give the keys one {tag}.",
  "too-large",
);

const WRITE_LIMITS =
  `A write or a transaction stores at most ${MAX_STORED_ELEMENTS} elements, ` +
  `or removes ${MAX_LOGGED_ELEMENTS}; fewer if they are long.`;
export const ENTRY_HAS_NO_ROOM = storedFailure(
  "overloaded",
  `The writes that came together with this one have left it too little of their ${MAX_LOGGED_ELEMENTS} elements.`,
);

/** Reading a record of this size again costs one step, as the meter keeps the last one. */
const LARGE_RECORD_BYTES = 16 * 1024;

/** A value of up to this size counts like the arguments of the command that writes it. */
const SMALL_VALUE_BYTES = 1024;

const NO_RANGES: readonly RangeRequest[] = [];

/** Thrown to abort a command that has not written anything yet. */
class OverLimit extends Error {
  readonly refusal: Failure;

  constructor(refusal: Failure) {
    super(refusal.message);
    this.refusal = refusal;
  }
}

/** The parts of a command that the meter needs. */
export interface Metered<Context> {
  readonly cost: Cost;
  keys?(args: Args): readonly number[];
  ranges?(records: RecordWriter, args: Args, context: Context): readonly RangeRequest[];
  run(records: RecordWriter, args: Args, context: Context): Reply | Work;
}

interface Loaded {
  readonly clusterVersion?: number;
  readonly loaded: readonly LoadedRange[];
  /** The reply if the error means that one of the keys is damaged; otherwise it is rethrown. */
  refuseDamaged?(error: unknown, keys: Args): Failure;
}

function refuseDamaged<Context extends Loaded>(
  error: unknown,
  command: Metered<Context>,
  args: Args,
  context: Context,
): Failure {
  if (context.refuseDamaged === undefined) throw error;
  return context.refuseDamaged(error, command.keys?.(args).map((at) => args[at]!) ?? []);
}

export class Meter implements RecordWriter, Account {
  /**
   * Whether the limits apply to this operation: the cluster version has them, or no other replica has to
   * agree.
   */
  inForce = false;
  /** Steps of this operation. */
  work = 0;
  /** Why the meter last refused a command of this operation. */
  refusal: Failure | null = null;
  readonly isOutsideLog: boolean;
  readonly #isInScript: boolean;
  #refuses = false;
  #records: RecordWriter | null = null;
  #pieceWork = 0;
  #writtenBytes = 0;
  #replyBytes = 0;
  #replyElements = 0;
  #entryBytes = 0;
  /** What the script that is ending has published. A replica holds it in memory like a reply. */
  published: Reply = null;
  /** What counts towards `MAX_LOGGED_ELEMENTS`: of this operation, of its entry, and of its entry before it. */
  #changed = 0;
  #entryChanged = 0;
  #changedByOthers = 0;
  /** Sizes of the values that this log entry has rewritten; rewriting one again takes no more memory. */
  #rewritten: Map<string, number> | null = null;
  #large: { readonly space: string; readonly id: string; readonly value: Uint8Array } | null = null;

  // State of the running command:
  #written: Cost["written"] = "nothing";
  #mayStop = false;
  #isWorkLimited = false;
  #announcedBytes = 0;
  /** It is a write under `MAX_LOGGED_ELEMENTS` that may change many elements. */
  #isBulk = false;
  maxElements = MAX_ELEMENTS;
  /** What `ranges` has met, for the `run` that follows. */
  #damage: Failure | null = null;

  constructor({ outsideLog = false, inScript = false } = {}) {
    this.#isInScript = inScript;
    this.isOutsideLog = outsideLog;
  }

  /** Begins a command, or a transaction. */
  begin(inForce = false, sharesEntry = false): void {
    this.#changed = 0;
    this.#changedByOthers = sharesEntry && this.#entryChanged > PIECE ? this.#entryChanged : 0;
    this.inForce = inForce || this.isOutsideLog;
    this.#refuses = this.inForce;
    this.work = 0;
    this.refusal = null;
    this.#damage = null;
    this.#writtenBytes = 0;
    this.#replyBytes = 0;
    this.#replyElements = 0;
    this.#large = null;
  }

  /** Begins a transaction that passed its trial run, so none of its commands may be rejected now. */
  beginTried(): void {
    this.begin(this.inForce);
    this.#refuses = false;
  }

  /** Ends a log entry or a read, and lets go of its records. */
  end(): void {
    this.#pieceWork = 0;
    this.#entryBytes = 0;
    this.#entryChanged = 0;
    this.#rewritten = null;
    this.#large = null;
    this.#records = null;
  }

  /** The entry holds so much memory that it takes no further command which may write or answer much. */
  get isEntryFull(): boolean {
    return this.#entryBytes > MAX_ENTRY_BYTES;
  }

  get isPieceFull(): boolean {
    return this.#pieceWork >= PIECE_WORK;
  }

  /** Called between commands. If it returns true, the caller pauses and a new piece begins. */
  endsPiece(): boolean {
    if (this.#pieceWork < PIECE_WORK) return false;
    this.#pieceWork = 0;
    return true;
  }

  /** What to load before `run`; nothing for a command that will be refused. */
  ranges<Context extends Loaded>(
    command: Metered<Context>,
    records: RecordWriter,
    args: Args,
    context: Context,
  ): readonly RangeRequest[] {
    if (
      command.ranges === undefined ||
      this.#refusalOf(command.cost, hasSmallReply(command.cost, args)) !== null
    )
      return NO_RANGES;
    this.#open(command.cost, records);
    this.#limitElements(command.cost, context);
    this.#mayStop = false;
    const outer = running.account;
    running.account = this;
    try {
      const requests = command.ranges(this, args, context);
      if (!this.#refuses || command.cost.work !== "operands" || requests.length < 2) return requests;
      return requests.map((request) => ({ ...request, totalBytes: MAX_LOADED_BYTES }));
    } catch (error) {
      this.#damage = refuseDamaged(error, command, args, context);
      return NO_RANGES;
    } finally {
      running.account = outer;
    }
  }

  /** Returns the reply, or the work that is left after the command's first piece. */
  run<Context extends Loaded>(
    command: Metered<Context>,
    records: RecordWriter,
    args: Args,
    context: Context,
  ): Reply | Work {
    const damage = this.#damage;
    if (damage !== null) {
      this.#damage = null;
      return damage;
    }
    const { cost } = command;
    const isSmall = hasSmallReply(cost, args);
    const refusal =
      this.#refusalOf(cost, isSmall) ?? (context.loaded.length > 0 ? this.#take(cost, context) : null);
    if (refusal !== null) return this.#refuse(refusal);
    this.#open(cost, records);
    this.#limitElements(cost, context);
    const outer = running.account;
    running.account = this;
    try {
      const result = command.run(this, args, context);
      if (!isWork(result)) return isSmall && !this.#isBulk ? result : this.#answer(cost, result);
      const { done, value } = result.next();
      return done === true ? this.#answer(cost, value) : this.#rest(result, command, args, context);
    } catch (error) {
      return this.#caught(error, command, args, context);
    } finally {
      running.account = outer;
    }
  }

  /** A script has limits of its own; here it is only admitted, and added to the sums. */
  *script<T extends Reply>(
    cost: Cost,
    records: RecordWriter,
    start: (records: RecordWriter) => Task<T>,
    mayBeShort = false,
  ): Task<T | Failure> {
    const refusal = this.#refusalOf(cost, false);
    if (refusal !== null) return this.#refuse(refusal);
    this.#open(cost, records);
    this.#mayStop = false;
    const before = this.#entryBytes;
    const outcome = yield* start(this);
    // A short run counts nothing, so a replica that has run the script in a workspace must forget what it counted.
    if (mayBeShort) {
      this.#entryBytes = Math.max(before, this.#entryBytes - SHORT_SCRIPT_BYTES);
      this.#pieceWork = 0;
    }
    this.#countReply(outcome);
    if (this.published !== null) this.#countReply(this.published);
    this.published = null;
    return outcome;
  }

  *#rest<Context extends Loaded>(work: Work, command: Metered<Context>, args: Args, context: Context): Work {
    for (;;) {
      // Some pieces only compute and do not report their cost.
      this.work += Math.max(0, PIECE - this.#pieceWork);
      this.#pieceWork = 0;
      yield;
      const outer = running.account;
      running.account = this;
      try {
        this.expect(0);
        const { done, value } = work.next();
        if (done === true) return this.#answer(command.cost, value);
      } catch (error) {
        return this.#caught(error, command, args, context);
      } finally {
        running.account = outer;
      }
    }
  }

  /** Why the transaction so far leaves no room for a command of this cost. */
  #refusalOf(cost: Cost, isSmall: boolean): Failure | null {
    if (this.work === 0 || !this.#refuses) return null;
    if (this.work > MAX_WORK) return TOO_MUCH_WORK;
    if (amplifiesWrites(cost) && this.#writtenBytes > MAX_WRITTEN_BYTES) return TOO_MUCH_WRITTEN;
    if (isSmall) return null;
    if (this.#replyBytes > MAX_REPLY_BYTES) return REPLY_TOO_LARGE;
    return this.#replyElements > MAX_REPLY_ELEMENTS ? TOO_MANY_ELEMENTS : null;
  }

  /** Counts what was loaded for a command. */
  #take(cost: Cost, { loaded }: Loaded): Failure | null {
    let records = 0;
    let bytes = 0;
    for (const { entries } of loaded) {
      records += entries.length;
      for (const { id, value } of entries) bytes += id.length + value.length;
    }
    this.work += Math.floor(records / 4) + stepsOfBytes(bytes);
    return this.#refuses && cost.work === "operands" && bytes > MAX_LOADED_BYTES ? TOO_MUCH_LOADED : null;
  }

  #open({ work, written }: Cost, records: RecordWriter): void {
    this.work++;
    this.#records = records;
    this.#written = written;
    this.#mayStop = this.#refuses;
    this.#isWorkLimited = work === "operands" || work === "arguments";
    this.#announcedBytes = 0;
    this.#isBulk = false;
  }

  #limitElements({ work, written, reply }: Cost, { clusterVersion = 1 }: Loaded): void {
    if (this.isOutsideLog) this.maxElements = Math.min(MAX_ELEMENTS, ofProcess.maxReadElements);
    else if (clusterVersion < SINCE.heldMemory || !this.#refuses) this.maxElements = MAX_ELEMENTS;
    else {
      this.#isBulk = written !== "nothing" && (work === "linear" || work === "operands");
      const left = MAX_LOGGED_ELEMENTS - (reply === "values" ? this.#replyElements : 0);
      const room = left - (this.#isBulk ? this.#changed + this.#changedByOthers : 0);
      // Ordinary pops must not fail because of a large write beside them.
      this.maxElements =
        written === "collection" ? Math.max(0, room >> 1) : Math.max(this.#isBulk ? PIECE : 0, room);
      if (this.#isInScript && reply === "values")
        this.maxElements = Math.min(this.maxElements, MAX_SCRIPT_ELEMENTS);
    }
  }

  #answer({ reply: size, written }: Cost, reply: Reply): Reply {
    // As the meter's refusal, this fails a prepared transaction, whose commit would otherwise do the write.
    if (this.#isBulk && (reply === COLLECTION_TOO_LARGE || reply === COUNT_TOO_LARGE))
      return this.#refuse(
        this.#changedByOthers > 0 ? ENTRY_HAS_NO_ROOM : new Failure(`${reply.message}. ${WRITE_LIMITS}`),
      );
    if (size === "small") return reply;
    const before = this.#entryBytes;
    this.#countReply(reply);
    if (written !== "nothing" || !this.#refuses || this.#replyBytes <= MAX_REPLY_BYTES) return reply;
    this.#entryBytes = before;
    return this.#refuse(REPLY_TOO_LARGE);
  }

  #countReply(reply: Reply): void {
    const size = { bytes: 0, elements: 0 };
    addSize(size, reply);
    this.#replyBytes += size.bytes;
    this.#replyElements += size.elements;
    this.#entryBytes += size.bytes;
    this.#pieceWork += size.elements >>> 4;
  }

  #caught<Context extends Loaded>(
    error: unknown,
    command: Metered<Context>,
    args: Args,
    context: Context,
  ): Failure {
    return error instanceof OverLimit
      ? this.#refuse(error.refusal)
      : refuseDamaged(error, command, args, context);
  }

  #refuse(refusal: Failure): Failure {
    this.refusal = refusal;
    return refusal;
  }

  charge(steps: number): void {
    this.#pieceWork += steps;
    this.work += steps;
    if (this.work > MAX_WORK) this.expect(0);
  }

  expect(steps: number): void {
    if (this.#mayStop && this.#isWorkLimited && this.work + steps > MAX_WORK)
      throw new OverLimit(TOO_MUCH_WORK);
  }

  expectReply(bytes: number): void {
    this.#announcedBytes += bytes;
    if (!this.#mayStop || this.#replyBytes + this.#announcedBytes <= MAX_REPLY_BYTES) return;
    // Later commands of the transaction are refused at once, and do not each read as much again.
    this.#replyBytes = MAX_REPLY_BYTES + 1;
    throw new OverLimit(REPLY_TOO_LARGE);
  }

  get(space: string, id: string): Uint8Array | undefined {
    const large = this.#large;
    if (large !== null && large.id === id && large.space === space) {
      this.charge(1 + stepsOfName(id.length));
      return large.value;
    }
    const value = this.#records!.get(space, id);
    const length = value === undefined ? 0 : value.length;
    if (length >= LARGE_RECORD_BYTES) this.#large = { space, id, value: value! };
    this.charge(1 + stepsOfName(id.length) + stepsOfBytes(length));
    return value;
  }

  firstByte(space: string, id: string): number {
    this.charge(1 + stepsOfName(id.length));
    return this.#records!.firstByte(space, id);
  }

  put(space: string, id: string, value: Uint8Array): void {
    const bytes = id.length + value.length;
    this.#change(id, value.length);
    if (this.#written === "collection") this.#countWritten(RECORD_BYTES + bytes);
    else if (this.#written === "value" && bytes > SMALL_VALUE_BYTES) this.#countRewritten(space + id, bytes);
    this.#records!.put(space, id, value);
  }

  delete(space: string, id: string): void {
    this.#change(id, 0);
    this.#records!.delete(space, id);
  }

  drop(space: string): void {
    this.#change("", 0);
    this.#records!.drop(space);
  }

  #change(id: string, bytes: number): void {
    this.#mayStop = false;
    if (this.#isBulk) {
      const weight = this.#written === "collection" ? 2 : 1;
      this.#changed += weight;
      this.#entryChanged += weight;
    }
    if (this.#large !== null && this.#large.id === id) this.#large = null;
    this.charge(1 + stepsOfName(id.length) + stepsOfBytes(bytes));
  }

  #countRewritten(record: string, bytes: number): void {
    const before = (this.#rewritten ??= new Map<string, number>()).get(record) ?? 0;
    if (bytes <= before) return;
    this.#rewritten.set(record, bytes);
    this.#countWritten(bytes - before);
  }

  #countWritten(bytes: number): void {
    this.#writtenBytes += bytes;
    this.#entryBytes += bytes;
  }
}

function addSize(size: { bytes: number; elements: number }, reply: Reply): void {
  size.elements++;
  if (typeof reply !== "object" || reply === null) {
    size.bytes += ELEMENT_BYTES / 2;
    return;
  }
  size.bytes += ELEMENT_BYTES;
  if (reply instanceof Uint8Array) size.bytes += reply.length;
  else if (Array.isArray(reply)) for (const element of reply as readonly Reply[]) addSize(size, element);
  else if (reply instanceof SetReply) addSize(size, reply.members);
  else if (reply instanceof MapReply) {
    for (const pair of reply.pairs) {
      addSize(size, pair[0]);
      addSize(size, pair[1]);
    }
  } else if ("message" in reply) size.bytes += reply.message.length;
  else if ("text" in reply) size.bytes += reply.text.length;
}

/** A reply's bytes as they count towards `MAX_REPLY_BYTES`. */
export function sizeOfReply(reply: Reply): number {
  const size = { bytes: 0, elements: 0 };
  addSize(size, reply);
  return size.bytes;
}

/** Runs a node's computation on operands from several shards. It cannot pause, so its work limit is lower. */
export function withoutPause<T>(compute: () => T): T | Failure {
  let work = 0;
  const expect = (steps: number): void => {
    if (work + steps > MAX_UNPAUSED_WORK) throw new OverLimit(TOO_MUCH_ACROSS_SHARDS);
  };
  const charge = (steps: number): void => {
    expect(steps);
    work += steps;
  };
  const outer = running.account;
  // The shards have bounded what they answered, and the reply is made of that.
  running.account = {
    isPieceFull: false,
    maxElements: MAX_ELEMENTS,
    charge,
    expect,
    expectReply: () => undefined,
  };
  try {
    return compute();
  } catch (error) {
    if (error instanceof OverLimit) return error.refusal;
    throw error;
  } finally {
    running.account = outer;
  }
}
