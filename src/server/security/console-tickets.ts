/**
 * Tickets record what console tokens stand for, in every node's memory. A node broadcasts each ticket that it
 * issues or revokes, and asks its peers about tokens presented to it, so a node that was down or partitioned
 * catches up. No quorum is needed.
 *
 * A ticket changes only once, when it is revoked, so copies merge in any order.
 */
import { LruMap } from "../../core/algorithms/bounded-maps.ts";
import type { KvorumNode } from "../../node/api.ts";
import type { Principal } from "./security.ts";

export type Entitlement =
  /** `browser`: the id of the ticket whose end also ends this one. Nodes of 1.4.0 issue none. */
  | { readonly kind: "session"; readonly principal: Principal; readonly browser?: string }
  /** `program`: an unlock that `console.mode` does not concern. */
  | { readonly kind: "unlock" | "program" | "browser" };

export type Ticket = Entitlement & {
  /** A hash of the token, which only the browser has. */
  readonly id: string;
  /** Wall-clock milliseconds. */
  readonly until: number;
  readonly isEnded: boolean;
};

/** Calls `answer` of all other holders that can be reached. A string asks for the ticket with that id. */
type Exchange = (message: Ticket | string) => readonly Promise<Ticket | null>[];

export const RECHECK_MS = 5_000;
const MAX_TICKETS = 10_000;
/** Bounds lookups, since unauthenticated clients can invent tokens. */
const MAX_LOOKUPS = 64;
const TOPIC = "console-ticket";

export class Tickets {
  /** Until it is set, there are no other holders. */
  exchange: Exchange = () => [];
  /** Called once for each ticket of whose end this holder learns. */
  onEnded: (ticket: Ticket) => void = () => undefined;
  readonly now: () => number;
  readonly #held = new LruMap<string, Ticket>(MAX_TICKETS);
  readonly #asked = new LruMap<string, { readonly at: number; readonly first: Promise<unknown> }>(
    MAX_TICKETS,
  );
  #lookups = 0;

  constructor(now: () => number = Date.now) {
    this.now = now;
  }

  /** Null: unknown here, expired or ended. */
  valid(id: string): Ticket | null {
    const ticket = this.#held.get(id);
    if (ticket === undefined || ticket.isEnded || ticket.until <= this.now()) return null;
    void this.#ask(id);
    return ticket;
  }

  /** False for a ticket that is unknown here, or merely expired. */
  hasEnded(id: string): boolean {
    if (this.#held.get(id)?.isEnded === true) return true;
    void this.#ask(id);
    return false;
  }

  /** Gets it from the others if it is unknown here. */
  async fetch(id: string): Promise<void> {
    if (this.#held.get(id) === undefined) await this.#ask(id);
  }

  /** Does not wait for peers: a node that sees the token before the broadcast looks it up. */
  issue(id: string, entitlement: Entitlement, lifetimeMs: number): void {
    void this.#publish({ ...entitlement, id, until: this.now() + lifetimeMs, isEnded: false });
  }

  /** Revokes a ticket. Resolves once all reachable nodes know. */
  async end(id: string): Promise<void> {
    const ticket = this.#held.get(id);
    if (ticket?.isEnded === false) await this.#publish({ ...ticket, isEnded: true });
  }

  /** Revokes a ticket that this holder may never have heard of. */
  async endAnyway(id: string, entitlement: Entitlement, lifetimeMs: number): Promise<void> {
    await this.#publish({ ...entitlement, id, until: this.now() + lifetimeMs, isEnded: true });
  }

  answer(message: Ticket | string): Ticket | null {
    if (typeof message === "string") return this.#held.get(message) ?? null;
    this.merge([message]);
    return null;
  }

  merge(tickets: readonly Ticket[]): void {
    for (const ticket of tickets) {
      if (this.#held.get(ticket.id)?.isEnded === true) continue;
      this.#held.set(ticket.id, ticket);
      if (ticket.isEnded) this.onEnded(ticket);
    }
  }

  unexpired(): Ticket[] {
    return [...this.#held.values()].filter(({ until }) => until > this.now());
  }

  async #publish(ticket: Ticket): Promise<void> {
    this.merge([ticket]);
    await Promise.all(this.exchange(ticket));
  }

  /** Wait only for the first lookup, or a paused node would repeatedly delay a tab with a stale token. */
  async #ask(id: string): Promise<void> {
    let asked = this.#asked.get(id);
    const isDue = asked === undefined || Math.abs(this.now() - asked.at) >= RECHECK_MS;
    const hasRoom = this.#lookups < MAX_LOOKUPS || this.#held.get(id) !== undefined;
    if (isDue && hasRoom) {
      const lookup = this.#lookUp(id);
      asked = { at: this.now(), first: asked?.first ?? lookup };
      this.#asked.set(id, asked);
    }
    await asked?.first;
  }

  async #lookUp(id: string): Promise<void> {
    this.#lookups++;
    // All answers count: the first may be from a node that missed the logout.
    const answers = await Promise.all(this.exchange(id));
    this.#lookups--;
    this.merge(answers.filter((ticket) => ticket !== null));
  }
}

export function shareTickets(tickets: Tickets, node: Pick<KvorumNode, "nodes" | "inquiries">): void {
  node.inquiries.serve<Ticket | string>(TOPIC, (message) => tickets.answer(message));
  tickets.exchange = (message) =>
    node.nodes().map(({ id }) => new Promise((done) => node.inquiries.ask<Ticket>(id, TOPIC, message, done)));
}
