/** `npm run example auction`: the site, three nodes, two servers and a rival bidder. Leaves nothing behind. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect, MethodError, replicated, served } from "kvorum/client";
import { closeOnSignal, settings, START_MS } from "../web/run.ts";
import { HOST, listen } from "../web/site.ts";
import { Auction } from "./auction.ts";
import { type Member, startNodes, startServers } from "./cluster.ts";
import { createAuctionSite } from "./site.ts";

const RIVAL = "The Colonel";
const RIVAL_LIMIT = 40;
const ONE_SHARD = { shards: 1 };

const seconds = Number(parseArgs({ options: { seconds: { type: "string", default: "15" } } }).values.seconds);
if (!(seconds >= 1 && seconds <= 3600)) throw new Error("--seconds is the time for a lot, from 1 to 3600.");

console.log("starting three nodes and two servers of the auction's own, as you will kill them …");
const members: Member[] = [];
const address = await listen(createAuctionSite(members), settings().port);
const directory = await mkdtemp(join(tmpdir(), "kvorum-auction-"));
const { url, nodes } = await startNodes(directory, [address, address.replace(HOST, "localhost")]);
members.push(...nodes);
closeOnSignal(async () => {
  await Promise.all(members.map(({ child }) => child.stop()));
  await rm(directory, { recursive: true, force: true });
  process.exit();
});

// Creates the keyspaces for the servers and the pages.
const db = await connect(url, {
  keyspaces: {
    auctions: replicated(Auction, ONE_SHARD),
    accounts: served(ONE_SHARD),
    auctioneers: served(ONE_SHARD),
  },
  ensure: true,
  openTimeout: START_MS,
});
const auction = await db.auctions.open("saleroom");
members.push(...startServers(url, 1000 * seconds));
console.log(`the auction: ${address}`);

for (; ; await sleep(1000 + 2000 * Math.random())) {
  const { lot, price } = auction.state;
  if (lot.bids[0]?.bidder === RIVAL || price >= RIVAL_LIMIT) continue;
  await auction.call.bid(lot.number, RIVAL, price + 5).catch((error: unknown) => {
    if (!(error instanceof MethodError)) console.error(`${RIVAL} cannot bid: ${String(error)}`);
  });
}
