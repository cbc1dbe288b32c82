/** A server with the served classes. Each of their objects lives on one server, and moves when that one dies. */
import { connect, replicated, served, servedContext } from "kvorum/client";
import { assignment } from "../web/process.ts";
import { START_MS } from "../web/run.ts";
import { Auction } from "./auction.ts";

const { url, lotMs } = assignment<{ url: string; lotMs: number }>();

export class Account {
  paid = 0;
  lastLot = 0;

  charge(lot: number, amount: number): void {
    if (lot <= this.lastLot) return;
    this.lastLot = lot;
    this.paid += amount;
  }

  statement(): { paid: number; pid: number } {
    return { paid: this.paid, pid: process.pid };
  }
}

export class Auctioneer {
  lot = 0;

  start(): void {
    const { alarm, now, setAlarm } = servedContext();
    if (alarm === null) setAlarm(now);
  }

  /** Runs again if it throws or its server dies. Both calls name the lot, so that repeating them is harmless. */
  async onAlarm(): Promise<void> {
    const sale = await auction.call.hammer(this.lot, lotMs);
    if (sale !== undefined) await db.accounts.get(sale.bidder).call.charge(sale.lot, sale.amount);
    this.lot++;
    servedContext().setAlarm(auction.state.lot.closesAt);
  }

  pid(): number {
    return process.pid;
  }
}

const db = await connect(url, {
  keyspaces: { auctions: replicated(Auction), accounts: served(Account), auctioneers: served(Auctioneer) },
  openTimeout: START_MS,
});
const auction = await db.auctions.open("saleroom");
const onError = (error: unknown): void => console.error(`a server: ${String(error)}`);
await Promise.all([db.accounts.serve({ onError }), db.auctioneers.serve({ onError })]);
await db.auctioneers.get("saleroom").call.start();
