/**
 * Pages that look for another gateway, because this one cannot give one of their views. Ending a connection interrupts
 * the page's other views and calls, and the other gateway may get no traffic yet. So a search slows down after a while.
 */
import { RecentMap } from "../../core/algorithms/bounded-maps.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { SEARCH_MS } from "../protocol/messages.ts";

const KNOWN_PAGES = 16_384;
/** By then the page has called `onOutdated`. Afterwards, it keeps each connection for as long. */
const SLOW_AFTER_MS = SEARCH_MS + 500;
/** A refusal after so long without one begins a new search. */
const ENDED_MS = 60_000;

export class PageSearches {
  readonly #byPage = new RecentMap<string, { began: Millis; sentOn: Millis }>(KNOWN_PAGES);

  /** Whether to end the connection of this page now. */
  sendsOn(page: string, now: Millis): boolean {
    const known = this.#byPage.peek(page);
    const { began, sentOn } = known && now - known.sentOn < ENDED_MS ? known : { began: now, sentOn: now };
    if (now - began >= SLOW_AFTER_MS && now - sentOn < SLOW_AFTER_MS) return false;
    this.#byPage.set(page, { began, sentOn: now });
    return true;
  }
}
