/**
 * Going through all keys of a shard, page by page: to list them, to catch up, and to move to other acceptors
 * (M1 to M4 of SPEC.md).
 */
import { CopyPace, ROOM_RETRY_MS } from "../../core/replication/copy-pace.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { newcomers } from "../../core/replication/per-key.ts";
import { compare, isSame, NO_BALLOT } from "./ballot.ts";
import type { Listed, Listing, Page } from "./messages.ts";
import type { Need, Polls } from "./polls.ts";
import { BACKGROUND_TIMEOUT_MS, type Refresher } from "./proposer.ts";
import type { PaxosContext } from "./context.ts";
import { together } from "./together.ts";

/** A move decides every key again; the others only those on which the acceptors differ. */
type Purpose = "move" | "catch-up" | "level";

const RETRY_MS = 200;
const MAX_TRIES = 3;
/** Catching up is not urgent: after each page it rests twice as long as that took, up to this. */
const MAX_REST_MS = 2000;

/** Merges the listings into a page, up to the key through which all of them are complete. */
function pageOf(listings: readonly Listing[]): Page {
  const [last] = listings.flatMap(({ slots, more }) => (more ? [slots.at(-1)!.key] : [])).sort();
  const found = new Map<string, Listed[]>();
  for (const slot of listings.flatMap(({ slots }) => slots)) {
    if (last !== undefined && slot.key > last) continue;
    if (found.get(slot.key)?.push(slot) === undefined) found.set(slot.key, [slot]);
  }
  const keys = [...found.keys()].sort().map((key) => {
    const slots = found.get(key)!;
    const expected = slots.length < listings.length ? NO_BALLOT : slots[0]!.accepted;
    return {
      key,
      expires: slots.every(({ accepted }) => isSame(accepted, expected)) ? slots[0]!.expires : null,
    };
  });
  return { keys, next: last === undefined ? null : `${last}\0` };
}

export class Walks {
  readonly #context: PaxosContext;
  readonly #polls: Polls;
  readonly #proposer: Refresher;
  #isWalking = false;
  #isBehind = false;
  #movedIn = 0;
  #afterRest: (() => void) | null = null;

  constructor(context: PaxosContext, polls: Polls, proposer: Refresher) {
    this.#context = context;
    this.#polls = polls;
    this.#proposer = proposer;
  }

  get isCatchingUp(): boolean {
    return this.#isBehind || this.#isWalking;
  }

  page(from: string, limit: number, need: Need, until: Millis, done: (page: Page | null) => void): void {
    this.#polls.open({ type: "list", from, limit }, need, until, (listings) =>
      done(listings === null ? null : pageOf(listings)),
    );
  }

  level(done: (ok: boolean) => void): void {
    this.#walk("level", this.#context.journal.acceptors.epoch, "", 1, done);
  }

  /** Notes that values may have been decided without this acceptor. */
  fellBehind(): void {
    this.#isBehind = true;
  }

  onRested(): void {
    const goOn = this.#afterRest;
    this.#afterRest = null;
    goOn?.();
  }

  /** Starts the next pending walk, if possible. */
  advance(): void {
    const context = this.#context;
    if (this.#isWalking || !context.isQuorum(context.isUp)) return;
    const { epoch } = context.journal.acceptors;
    if (this.#movedIn === epoch) {
      context.emit({ type: "moved", epoch });
      context.setTimer("walk", RETRY_MS);
    } else if (this.#isMover()) this.#move(epoch);
    else if (this.#isBehind) {
      this.#isWalking = true;
      this.#isBehind = false;
      this.#walk("catch-up", epoch, "", 1, (ok) => this.#ended(ok));
    }
  }

  /**
   * Whether this node drives the move. A new acceptor is preferred, so that the move cannot end while it is
   * down or incomplete.
   */
  #isMover(): boolean {
    const { journal, options, isUp } = this.#context;
    const joining = newcomers(journal.acceptors);
    return (joining.length > 0 ? joining : journal.acceptors.next)?.find(isUp) === options.id;
  }

  #move(epoch: number): void {
    this.#isWalking = true;
    this.#isBehind = false;
    // The answers to this bring the floor of the old acceptors, and the first page takes it to the new ones.
    this.page("", 1, "quorum", this.#context.now + BACKGROUND_TIMEOUT_MS, (page) => {
      if (page === null) return this.#ended(false);
      this.#walk("move", epoch, "", 1, (ok) => {
        if (ok) this.#movedIn = epoch;
        this.#ended(ok);
      });
    });
  }

  #ended(ok: boolean): void {
    this.#isWalking = false;
    this.#isBehind ||= !ok;
    if (ok) this.advance();
    else this.#context.setTimer("walk", RETRY_MS);
  }

  #walk(purpose: Purpose, epoch: number, from: string, tries: number, done: (ok: boolean) => void): void {
    const { journal, options, now } = this.#context;
    if (journal.acceptors.epoch !== epoch || tries > MAX_TRIES) return done(false);
    const need = purpose === "level" ? "all" : "quorum-with-self";
    this.page(from, options.pageKeys, need, now + BACKGROUND_TIMEOUT_MS, (page) => {
      if (page === null) return this.#walk(purpose, epoch, from, tries + 1, done);
      if (purpose !== "level" && !options.hasRoom())
        return this.#rest(ROOM_RETRY_MS, () => this.#walk(purpose, epoch, from, tries, done));
      const pace = new CopyPace(options.copyBytesPerSecond, now);
      together(
        page.keys.filter(({ expires }) => purpose === "move" || expires === null),
        ({ key }, refreshed) => this.#refresh(key, need, pace, refreshed),
        (ok) => {
          if (!ok) return this.#walk(purpose, epoch, from, tries + 1, done);
          const { next } = page;
          const goOn = (): void => (next === null ? done(true) : this.#walk(purpose, epoch, next, 1, done));
          const rest = purpose === "move" ? pace.rest(this.#context.now) : 0;
          if (rest > 0) this.#rest(rest, goOn);
          else if (purpose !== "catch-up" || next === null) goOn();
          else this.#rest(Math.min(MAX_REST_MS, 2 * (this.#context.now - now)), goOn);
        },
      );
    });
  }

  #rest(time: Millis, goOn: () => void): void {
    this.#afterRest = goOn;
    this.#context.setTimer("page", time);
  }

  #refresh(key: string, need: Need, pace: CopyPace, done: (ok: boolean) => void): void {
    this.#proposer.refresh(key, (decided, bytes) => {
      pace.add(bytes);
      if (decided === null || need !== "all") return done(decided !== null);
      this.#polls.open(
        { type: "inspect", key },
        "all",
        this.#context.now + BACKGROUND_TIMEOUT_MS,
        (answers) => done(answers?.every(({ accepted }) => compare(accepted, decided) >= 0) ?? false),
      );
    });
  }
}
