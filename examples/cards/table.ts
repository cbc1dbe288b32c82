/** A table of Crazy Eights. It knows every card, and `view` decides who sees which. */
import { context, PublicError, servedContext } from "kvorum/client";
import { type Card, DECK, fits, isWild, rankOf, type Suit, suitOf } from "./rules.ts";

export type Player = { readonly id: string; readonly name: string };

interface Seat {
  /** Who sits here, or did last. A bot plays while they are away. */
  owner: string;
  leftAt: number;
  hand: Card[];
  wins: number;
}

const BOTS = ["Paxos", "Raft", "Gossip", "Quorum"];
const HAND_SIZE = 5;
const BOT_MS = 1100;
const TURN_MS = 60_000;
/** How long a seat and its turn are kept for a player who has just left, and may be reloading or reconnecting. */
const RETURN_MS = 10_000;
const NEXT_ROUND_MS = 5000;
/** While somebody is here, the alarm rings at least this often. */
const TICK_MS = 1000;
/** A longer time without a tick means that the table was down, or that nobody was here. */
const PAUSE_MS = 3000;

/** Not by `context().random`, which a player could predict. A simulation takes these numbers from its seed. */
function shuffled(cards: readonly Card[]): Card[] {
  const rest = [...cards];
  const numbers = crypto.getRandomValues(new Uint32Array(cards.length));
  return Array.from(numbers, (number) => rest.splice(number % rest.length, 1)[0]!);
}

export class Table {
  seats: Seat[] = BOTS.map(() => ({ owner: "", leftAt: 0, hand: [], wins: 0 }));
  /** Who is here, and the visit of each of their pages. */
  players = new Map<string, { name: string; visits: string[] }>();
  stock: Card[] = [];
  pile: Card[] = [];
  suit: Suit = "♠";
  turn = 0;
  moves = 0;
  /** When the turn began, or the pause between two rounds. */
  turnBegan = 0;
  /** When the table last looked at the clock. */
  tickedAt = 0;
  isOver = false;
  news = "";

  /** `move` is the view's `moves`, so that a card which has waited offline is not played in a later turn. */
  play(move: number, card: Card, suit: Suit): void {
    if (!this._ownTurn(move).hand.includes(card)) throw new PublicError("You do not have that card.");
    if (!fits(card, this)) throw new PublicError("That card does not fit.");
    this._play(card, suit);
  }

  draw(move: number): void {
    this._ownTurn(move);
    this._draw();
  }

  view(player: Player) {
    const me = this.seats.findIndex(({ owner }) => owner === player.id);
    return {
      /** -1 for a spectator. */
      me,
      hand: DECK.filter((card) => this.seats[me]?.hand.includes(card)),
      seats: this.seats.map(({ owner, hand, wins }, at) => ({
        player: this.players.has(owner) ? owner : null,
        name: this._nameAt(at),
        cards: hand.length,
        wins,
      })),
      stock: this.stock.length,
      pile: this.pile.slice(-4),
      suit: this.suit,
      turn: this.turn,
      /** By the table's clock, so it stands still while the table is down. */
      secondsLeft: Math.ceil((this._turnEnds() - this.tickedAt) / 1000),
      moves: this.moves,
      isOver: this.isOver,
      news: this.news,
    };
  }

  /** The gateway calls this for each page, and `leave` once for each `join`, even if it is killed. */
  join(visit: string): void {
    const { id, name } = context().caller as Player;
    this._tick();
    this.players.set(id, { name, visits: [...(this.players.get(id)?.visits ?? []), visit] });
    this._seatPlayers();
    if (this.pile.length === 0) this._deal();
  }

  leave(visit: string): void {
    const { id } = context().caller!;
    const player = this.players.get(id);
    if (player === undefined) return;
    this._tick();
    player.visits = player.visits.filter((each) => each !== visit);
    if (player.visits.length === 0) this.players.delete(id);
    for (const seat of this.seats) if (seat.owner === id) seat.leftAt = context().now;
    this._seatPlayers();
  }

  onAlarm(): void {
    this._tick();
    this._seatPlayers();
    if (context().now >= this._turnEnds()) this._moveOn();
  }

  /**
   * An alarm that came due during an outage rings before the pages are back with their waiting moves. So after any
   * pause, the turn begins again.
   */
  _tick(): void {
    const { now } = context();
    if (now - this.tickedAt > PAUSE_MS) this.turnBegan = now;
    this.tickedAt = now;
  }

  /** Deals, or moves for a bot or for a player who takes too long. */
  _moveOn(): void {
    if (this.isOver) return this._deal();
    const { hand } = this.seats[this.turn]!;
    const plain = hand.filter((card) => !isWild(card));
    const card = plain.find((card) => fits(card, this)) ?? hand.find(isWild);
    if (card === undefined) this._draw();
    else this._play(card, suitOf(plain[0] ?? card));
  }

  _ownTurn(move: number): Seat {
    const seat = this.seats[this.turn]!;
    if (move !== this.moves || this.isOver) throw new PublicError("Too late: the game has moved on.");
    if (seat.owner !== context().caller?.id) throw new PublicError("It is not your turn.");
    return seat;
  }

  _nameAt(at: number): string {
    return this.players.get(this.seats[at]!.owner)?.name ?? BOTS[at]!;
  }

  _seatPlayers(): void {
    for (const id of this.players.keys()) {
      const seat =
        this.seats.find(({ owner }) => owner === id) ??
        this.seats.find(({ owner }) => owner === "") ??
        this.seats.find(
          ({ owner, leftAt }) => !this.players.has(owner) && context().now >= leftAt + RETURN_MS,
        );
      if (seat !== undefined) seat.owner = id;
    }
    this._setAlarm();
  }

  _deal(): void {
    const deck = shuffled(DECK);
    for (const seat of this.seats) seat.hand = deck.splice(0, HAND_SIZE);
    this.pile = deck.splice(0, 1);
    this.stock = deck;
    this.suit = suitOf(this.pile[0]!);
    this.isOver = false;
    this._endMove("begins", 0);
  }

  _play(card: Card, suit: Suit): void {
    const seat = this.seats[this.turn]!;
    const next = (this.turn + 1) % this.seats.length;
    seat.hand = seat.hand.filter((each) => each !== card);
    this.pile.push(card);
    this.suit = isWild(card) ? suit : suitOf(card);
    if (seat.hand.length === 0) {
      seat.wins++;
      this.isOver = true;
      this._endMove("wins the round!", 0);
    } else if (rankOf(card) === "2") {
      this._take(next, 2);
      this._endMove(`makes ${this._nameAt(next)} draw two`, 1);
    } else if (rankOf(card) === "Q") this._endMove(`skips ${this._nameAt(next)}`, 2);
    else this._endMove(isWild(card) ? `asks for ${suit}` : `plays ${card}`, 1);
  }

  _draw(): void {
    this._take(this.turn, 1);
    this._endMove("draws", 1);
  }

  _take(at: number, count: number): void {
    if (this.stock.length <= count) this.stock.push(...shuffled(this.pile.splice(0, this.pile.length - 1)));
    this.seats[at]!.hand.push(...this.stock.splice(0, count));
  }

  _endMove(news: string, steps: number): void {
    this.news = `${this._nameAt(this.turn)} ${news}`;
    this.turn = (this.turn + steps) % this.seats.length;
    this.moves++;
    this.turnBegan = this.tickedAt = context().now;
    this._setAlarm();
  }

  _turnEnds(): number {
    if (this.isOver) return this.turnBegan + NEXT_ROUND_MS;
    const { owner, leftAt } = this.seats[this.turn]!;
    const botMs = Math.max(BOT_MS, leftAt + RETURN_MS - this.turnBegan);
    return this.turnBegan + (this.players.has(owner) ? TURN_MS : Math.min(TURN_MS, botMs));
  }

  _setAlarm(): void {
    const next = Math.min(this._turnEnds(), this.tickedAt + TICK_MS);
    servedContext().setAlarm(this.players.size === 0 ? null : next);
  }
}
