/** The replicated class. Every tab and every server has a copy, and runs the same calls in the same order. */
import { context } from "kvorum/client";

const STYLES = ["Brass", "Venetian", "Haunted", "Art deco", "Slightly dented", "Royal"];
const ITEMS = ["lamp", "clock", "teapot", "globe", "vase"];
/** How many bids and sales the lists keep. */
const RECENT = 8;

interface Bid {
  readonly bidder: string;
  readonly amount: number;
}

interface Lot {
  readonly number: number;
  readonly style: string;
  readonly item: string;
  readonly opensAt: number;
  readonly closesAt: number;
  /** The highest first. */
  readonly bids: Bid[];
}

interface Sale extends Bid {
  readonly lot: number;
  readonly item: string;
}

export class Auction {
  lot: Lot = { number: 0, style: "", item: "", opensAt: 0, closesAt: 0, bids: [] };
  /** The latest first. */
  sales: Sale[] = [];
  /** By bidder: the number of accepted bids, and the prices of the lots won. The page checks both. */
  accepted = new Map<string, number>();
  owed = new Map<string, number>();

  get price(): number {
    return this.lot.bids[0]?.amount ?? 0;
  }

  bid(lot: number, bidder: string, amount: number): void {
    // The time comes from the log, so all copies agree on which bids were late.
    if (lot !== this.lot.number || context().now >= this.lot.closesAt) throw new Error("Too late.");
    if (!Number.isSafeInteger(amount) || amount <= this.price) throw new Error("Somebody was quicker.");
    this.lot.bids.unshift({ bidder, amount });
    this.lot.bids.splice(RECENT);
    this.accepted.set(bidder, (this.accepted.get(bidder) ?? 0) + 1);
  }

  /** Closes this lot, if it is still the current one, and opens the next. Returns its sale, if there was one. */
  hammer(lot: number, nextLotMs: number): Sale | undefined {
    if (lot === this.lot.number) {
      const { now, random } = context();
      this._sell();
      const [style, item] = [STYLES[Math.floor(random() * STYLES.length)]!, ITEMS[lot % ITEMS.length]!];
      this.lot = { number: lot + 1, style, item, opensAt: now, closesAt: now + nextLotMs, bids: [] };
    }
    return this.sales.find((sale) => sale.lot === lot);
  }

  private _sell(): void {
    const { number, item, bids } = this.lot;
    if (bids[0] === undefined) return;
    const { bidder, amount } = bids[0];
    this.sales.unshift({ lot: number, item, bidder, amount });
    this.sales.splice(RECENT);
    this.owed.set(bidder, (this.owed.get(bidder) ?? 0) + amount);
  }
}
