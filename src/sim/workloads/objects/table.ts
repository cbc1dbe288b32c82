/**
 * A journal for visitors, in two releases. Every text that is not for all is a secret of
 * `checkers/features/visitors.ts`.
 */
import { context } from "../../../objects/classes/context.ts";
import { BARRED, secretOf } from "../../checkers/features/visitors.ts";
import { Journal, sleep } from "./journal.ts";
import { misbehave, privateError } from "./misbehaviour.ts";

const HAND_SIZE = 3;
export const WATCH_EVERY_MS = 250;

export interface TableView {
  readonly ids: readonly number[];
  readonly checksum: number;
  /** Only predictions add to it. */
  readonly predicted: readonly number[];
  readonly played: string;
  /** Begins with a secret that says whose view this is. */
  readonly hand: readonly string[];
  /** The visitor of each visit that has joined and not left. */
  readonly seated: readonly string[];
  readonly mistakes: readonly string[];
}

/** A call that has taken effect, with its arguments as JSON. */
export type Run = [id: number, caller: string, args: string];

export class Table extends Journal {
  /** The last card that was played for all members. */
  played = "";
  hands = new Map<string, string[]>();
  runs: Run[] = [];
  /** By visit: its visitor, or null once it has left. */
  seats = new Map<string, string | null>();
  mistakes: string[] = [];
  /** Absent until a right changes. `change` numbers the last one. */
  declare rights?: { readonly change: number; readonly barred: readonly string[] };

  allow({ id }: { readonly id: string }, method?: string): boolean {
    return method === "setRight" || !this._isBarred(id);
  }

  /** Ignores a change that a later one has overtaken. */
  setRight(change: number, user: string, isGranted: boolean): void {
    if (change <= (this.rights?.change ?? 0)) return;
    const others = this.rights?.barred.filter((each) => each !== user) ?? [];
    this.rights = { change, barred: isGranted ? others : [...others, user] };
  }

  /** Plays a card for all, and draws one for the caller. */
  play(id: number, card: string): number {
    this.played = card;
    return this._deal(id, context().caller!.id, [card]);
  }

  upload(id: number, card: string, _ballast: string): number {
    return this.play(id, card);
  }

  playAndThrow(id: number, card: string): number {
    this.play(id, card);
    throw privateError();
  }

  playAndMisbehave(id: number, card: string, way: number): number {
    this.play(id, card);
    return misbehave(way);
  }

  sit(visit: string): void {
    if (this.seats.has(visit)) this.mistakes.push(`the visit ${visit} has joined twice`);
    this._checkCaller(`the join of ${visit}`);
    this.seats.set(visit, context().caller!.id);
  }

  rise(visit: string): void {
    if (this.seats.get(visit) !== context().caller!.id)
      this.mistakes.push(`the visit ${visit} has a leave too many`);
    this.seats.set(visit, null);
  }

  view({ id }: { readonly id: string }): TableView {
    const { ids, checksum, played, mistakes } = this;
    const hand = [secretOf(id, 0), ...(this.hands.get(id) ?? []), ...this._markFor(id)];
    const seated = [...this.seats.values()].filter((visitor) => visitor !== null);
    return { ids, checksum, predicted: [], played, hand, seated, mistakes };
  }

  listRuns(): Run[] {
    return this.runs;
  }

  _isBarred(user: string): boolean {
    return this.rights?.barred.includes(user) === true;
  }

  /** Tells the checker that a view or an item stems from a commit at which its visitor had no right. */
  _markFor(user: string): string[] {
    return this._isBarred(user) ? [secretOf(BARRED, this.rights!.change)] : [];
  }

  _checkCaller(what: string): void {
    const { id } = context().caller!;
    if (this._isBarred(id)) this.mistakes.push(`${what} has run while ${id} was barred`);
  }

  _deal(id: number, to: string, args: readonly string[]): number {
    this._checkCaller(`the call ${id}`);
    if (!this.hands.has(to)) this.hands.set(to, []);
    const hand = this.hands.get(to)!;
    if (hand.push(secretOf(to, id)) > HAND_SIZE) hand.shift();
    this.runs.push([id, context().caller!.id, JSON.stringify(args)]);
    return this.append(id);
  }
}

/** Only a served class can stream. */
export class ServedTable extends Table {
  async *watch(id: number): AsyncGenerator<readonly string[]> {
    for (const user = context().caller!.id; ; await sleep(WATCH_EVERY_MS))
      yield [this.played, secretOf(user, id), ...this._markFor(user)];
  }
}

interface Additions {
  play(id: number, card: string, onlyFor?: string): number;
  whisper(id: number, card: string, onlyFor: string): number;
}

/** The next release has a new method, and a new argument without which a private card is played for all. */
export const nextRelease = <T extends Table>(Released: new () => T): new () => T =>
  class NextTable extends (Released as new () => Table) implements Additions {
    override play(id: number, card: string, onlyFor?: string): number {
      return onlyFor === undefined ? super.play(id, card) : this.whisper(id, card, onlyFor);
    }

    whisper(id: number, card: string, onlyFor: string): number {
      return this._deal(id, onlyFor, [card, onlyFor]);
    }
  } as new () => Table as new () => T;

export interface TableShape {
  readonly view: TableView;
  readonly methods: Additions &
    Pick<ServedTable, "upload" | "playAndThrow" | "playAndMisbehave" | "watch" | "setRight">;
  readonly visitor: string;
  /** Secrets of the table. */
  readonly state: string;
  readonly event: string;
}
