/**
 * What a shard does for blocking pops after an operation, in the same log entry: it pops elements for the
 * first waiters, and returns those that were not collected (data/commands/pops/SPEC.md).
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { RecordWriter } from "../../core/records.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { OperationContext } from "../commands/operation-context.ts";
import { Deliveries } from "../commands/pops/deliveries.ts";
import { GRACE_MS, hasLine, WaitQueue, ownerOf, type Wish } from "../commands/pops/line.ts";
import { type Offer, Offers } from "../commands/pops/offers.ts";
import { type Kind, kindOf, peekOf, popFrom, returnOffer } from "../commands/pops/pop.ts";
import type { Words } from "../engine/contract.ts";
import { unlessDamaged } from "../engine/keys/damage.ts";
import { expireAt, headerType } from "../engine/records/header.ts";
import { findKey } from "../engine/keys/keys.ts";
import { sizeOfReply } from "../engine/limits/meter.ts";
import type { BatchHeader, Operation, Transaction } from "../engine/log/batch.ts";
import { MAX_LEAD_MS } from "../engine/state/rewinds.ts";
import { holdsWholeShard } from "../engine/transactions/holds.ts";
import { inPieces, isWork, type Work } from "../engine/work.ts";
import { LIST } from "../types/list/list.ts";
import { SORTED_SET } from "../types/sorted-set/sorted-set.ts";
import { commandNamed } from "./command-table.ts";

/** Beyond this many offers in a shard, waiters pop for themselves. */
const MAX_OFFERS = 4096;
/** A waiter whose elements, if it asks for several, are larger than this pops for itself. */
const MAX_OFFER_BYTES = 32 * 1024;
/** A waiter costs about a dozen records. */
const WAITERS_PER_PIECE = 64;
/** How soon an overdue offer is looked at again while a transaction holds its key. */
const RETRY_MS = 100;

const REVIEWING_COMMANDS: ReadonlySet<string> = new Set([".expire", ".range-freeze", ".prefix-assign"]);

/** Whether an offer may have to return after this operation: time has passed, or keys are about to move. */
export const reviewsOffers = (operation: Operation): boolean =>
  operation.kind === "command"
    ? operation.spec.housekeeping && REVIEWING_COMMANDS.has(operation.spec.name)
    : operation.step?.type === "finish";

export const keysOfOffers = (offers: readonly Offer[]): Set<string> =>
  new Set(offers.map(({ key }) => binaryString(key)));

export class WaiterService {
  readonly #records: RecordWriter;
  readonly #context: OperationContext;
  readonly #batch: BatchHeader;
  #steps = 0;

  constructor(records: RecordWriter, context: OperationContext, batch: BatchHeader) {
    this.#records = records;
    this.#context = context;
    this.#batch = batch;
  }

  /** Serves the lines of the shard's `stockedKeys`, and empties that set. */
  *run(reviews: boolean): Work<void> {
    const { shard } = this.#context;
    this.#context.begin(this.#batch, 0);
    if (shard.offered.notes.length > 0) yield* this.#updateExpiries();
    if (reviews && shard.offered.delivered.size > 0)
      yield* new Deliveries(this.#records, this.#context).sweep();
    if (reviews) yield* this.#review((key) => !this.#isOpen(key));
    for (const key of shard.stockedKeys!) {
      const kind = this.#kindAt(key);
      if (kind !== null && hasLine(this.#records, kind, key) && this.#isOpen(key) && !this.#isHeld(key))
        yield* this.#serve(kind, key);
      if (this.#endsPiece()) yield;
    }
    shard.stockedKeys = new Set();
  }

  /** Returns the offers of the keys that the transaction is about to copy to another shard. */
  *recallFor({ calls }: Transaction): Work<void> {
    const takesAll = calls.some(holdsWholeShard);
    const exported = new Set(
      calls.filter(({ spec }) => spec.name === ".export").map(({ args }) => binaryString(args[0]!)),
    );
    if (!takesAll && exported.size === 0) return;
    this.#context.begin(this.#batch, 0);
    yield* this.#review((key) => takesAll || exported.has(key));
  }

  /** Lets offered and delivered elements end with their keys. Offers can still be collected: their pop came first. */
  *#updateExpiries(): Work<void> {
    const context = this.#context;
    const expiries = new Map<string, number>();
    const deliveries = new Deliveries(this.#records, context);
    yield* inPieces(context.shard.offered.notes.splice(0), ({ key, expiry }) => {
      deliveries.follow(key, expiry);
      if (context.shard.offered.keys.has(key) && !context.isDue(expiries.get(key) ?? 0))
        expiries.set(key, expiry);
    });
    deliveries.save();
    if (expiries.size === 0) return;
    const offers = new Offers(this.#records);
    for (const offer of offers.all()) {
      const expiry = expiries.get(binaryString(offer.key)) ?? offer.expiry;
      if (expiry !== offer.expiry && !context.isDue(offer.expiry)) offers.set({ ...offer, expiry });
    }
    offers.save(this.#records);
  }

  *#serve(kind: Kind, name: string): Work<void> {
    const line = new WaitQueue(this.#records, kind, binaryBytes(name), this.#context.time);
    const offers = new Offers(this.#records);
    const damage = yield* unlessDamaged(this.#context, name, this.#offer(name, line, offers));
    offers.save(this.#records);
    if (damage === undefined) yield* line.save(this.#records);
  }

  *#offer(name: string, line: WaitQueue, offers: Offers): Work<void> {
    const { shard, time } = this.#context;
    const key = binaryBytes(name);
    const expiry = expireAt(findKey(this.#records, this.#context, name)!);
    let isStocked = true;
    for (let first = line.first(); first !== undefined && isStocked; first = line.first()) {
      const { waiter, rank, wish, hasLapsed } = first;
      if (!hasLapsed && !offers.has(waiter)) {
        this.#beginStep();
        const taken =
          wish !== null && offers.size < MAX_OFFERS
            ? yield* unlessDamaged(this.#context, name, this.#take(key, wish))
            : null;
        // Otherwise the waiter pops for itself, and so also learns of damage.
        const isServed = wish !== null && taken !== null && !(taken instanceof Failure);
        if (isServed) {
          offers.set({ waiter, key, wish, rank, deadline: time + GRACE_MS, expiry, taken });
          shard.offered.keys.add(name);
          this.#context.noteExpiry(time + GRACE_MS);
          isStocked = this.#kindAt(name) !== null;
        }
        shard.history.noteCall(shard.version, name, binaryString(waiter));
        shard.history.commit(shard.version);
        if (!isServed) break;
      }
      line.leave(waiter, isStocked);
      if (this.#endsPiece()) yield;
    }
  }

  /** Null if the elements are too large for an offer. */
  *#take(key: Uint8Array, wish: Wish): Work {
    if (!(yield* this.#fits(key, wish))) return null;
    const { commands, reply } = popFrom([key], wish.end, wish.count).take(key, []);
    return reply([yield* this.#execute(commands[0]!)]);
  }

  *#fits(key: Uint8Array, wish: Wish): Work<boolean> {
    if (wish.count === null || wish.count === 1) return true;
    const elements = yield* this.#execute(peekOf(key, wish.end, wish.count));
    return !(elements instanceof Failure) && sizeOfReply(elements) <= MAX_OFFER_BYTES;
  }

  /** Returns the offers that are overdue, and those whose keys are about to move. */
  *#review(moves: (key: string) => boolean): Work<void> {
    const { shard, time } = this.#context;
    if (shard.offered.keys.size === 0) return;
    const offers = new Offers(this.#records);
    // The log time may have been set back since.
    const isOverdue = ({ deadline }: Offer): boolean =>
      deadline <= time || deadline > time + GRACE_MS + MAX_LEAD_MS;
    const all = offers.lastFirst();
    shard.offered.keys = keysOfOffers(all);
    const silent = new Set(all.filter(isOverdue).map(ownerAndKeyOf));
    for (const offer of all) {
      const name = binaryString(offer.key);
      const isAbandoned = silent.has(ownerAndKeyOf(offer));
      if ((isAbandoned || moves(name)) && !this.#isHeld(name)) {
        offers.delete(offer.waiter);
        yield* unlessDamaged(this.#context, name, this.#takeBack(offer, isAbandoned));
      } else this.#context.noteExpiry(isOverdue(offer) ? time + RETRY_MS : offer.deadline);
      if (this.#endsPiece()) yield;
    }
    offers.save(this.#records);
  }

  *#takeBack(offer: Offer, isAbandoned: boolean): Work<void> {
    const { waiter, key, wish, rank } = offer;
    const { shard, time } = this.#context;
    const name = binaryString(key);
    this.#beginStep();
    yield* returnOffer(offer, commandNamed, this.#records, this.#context);
    const line = new WaitQueue(this.#records, kindOf(wish.end), key, time);
    if (isAbandoned) {
      // If their process is alive after all, they hear of it and join again.
      for (const dropped of [binaryString(waiter), ...(yield* line.dropOwnerOf(waiter))])
        shard.history.noteCall(shard.version, name, dropped);
    } else yield* line.join(waiter, rank, false, wish);
    yield* line.save(this.#records);
    shard.history.commit(shard.version);
    shard.stockedKeys!.add(name);
  }

  /** Each step has a command number of its own, so that watchers see the push before the pop. */
  #beginStep(): void {
    this.#context.shard.version++;
    this.#context.begin(this.#batch, 0);
  }

  *#execute([name, ...args]: Words): Work {
    const spec = commandNamed(name);
    this.#context.shard.history.command = spec.id;
    const result: Reply | Work = spec.run(this.#records, args, this.#context);
    return isWork(result) ? yield* result : result;
  }

  #endsPiece(): boolean {
    return ++this.#steps % WAITERS_PER_PIECE === 0;
  }

  #kindAt(key: string): Kind | null {
    const header = findKey(this.#records, this.#context, key);
    const type = header && headerType(header);
    return type === LIST ? "list" : type === SORTED_SET ? "zset" : null;
  }

  /** Whether the shard takes writes of the key, which it does not while the key moves. */
  #isOpen(key: string): boolean {
    const { ownership, prefixes } = this.#context.shard;
    return ownership?.takesWrites(key) !== false && prefixes?.stateOfId(key) === undefined;
  }

  #isHeld(key: string): boolean {
    return this.#context.shard.transactions.holds.blockerOf({ reads: [], writes: [key] }) !== null;
  }
}

const ownerAndKeyOf = ({ waiter, key }: Offer): string => ownerOf(waiter) + binaryString(key);
