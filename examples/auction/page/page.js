/** A tab holds a copy of the auction, and calls the served objects. It talks to the nodes directly. */
import { connect, MethodError, replicated, served } from "kvorum/client";
import { Auction } from "../auction.ts";
import { byId, pause, row, show } from "./dom.js";
import { followProcesses, listProcesses } from "./processes.js";

const ANIMALS = ["Otter", "Heron", "Lynx", "Badger", "Wren", "Marten", "Ibex"];
const number = 100 + Math.floor(900 * Math.random());
const me = (byId("me").textContent = `${ANIMALS[Math.floor(ANIMALS.length * Math.random())]} ${number}`);

const processes = await listProcesses();
const owners = new Map();
void followProcesses(processes, owners);

// The timeouts are long, so that calls outlast the death of all nodes.
const db = await connect(`http://${processes.flatMap(({ http }) => http ?? []).join(",")}`, {
  keyspaces: { auctions: replicated(Auction), accounts: served(), auctioneers: served() },
  openTimeout: 600_000,
  timeout: 60_000,
});
const auction = await db.auctions.open("saleroom");

/** This tab's own record of its bids. `unknown`: those that failed without a definite answer. */
const bids = { pending: new Set(), confirmed: 0, unknown: 0 };
const buttons = document.querySelectorAll(".bid");
const isOpen = () => Date.now() < auction.state.lot.closesAt;

async function bid(raise) {
  const { lot, price } = auction.state;
  const mine = { lot: lot.number, amount: price + raise };
  bids.pending.add(mine);
  show(byId("refusal"), "");
  try {
    // `state` shows the bid at once, and drops it again if a higher one reaches the log first.
    await auction.optimistic.bid(mine.lot, me, mine.amount);
    bids.confirmed++;
  } catch (error) {
    if (!(error instanceof MethodError) && !error.definite) bids.unknown++;
    show(byId("refusal"), `Your bid of €${mine.amount} failed. ${error.message}`);
  }
  bids.pending.delete(mine);
  render();
}

function render() {
  const { lot, price, sales, accepted } = auction.state;
  if (lot.number === 0) return;
  const classOf = (bidder) => (bidder === me ? "mine" : "");
  const bidRow = ({ bidder, amount }) =>
    bidder === me && [...bids.pending].some((mine) => mine.lot === lot.number && mine.amount === amount)
      ? row(`${bidder}, on its way`, amount, "pending")
      : row(bidder, amount, classOf(bidder));
  const saleRow = ({ item, bidder, amount }) => row(`A ${item} to ${bidder}`, amount, classOf(bidder));
  const leader = lot.bids[0]?.bidder;

  show(byId("item"), `Lot ${lot.number}: ${lot.style} ${lot.item}`);
  byId("picture").href.baseVal = `items.svg#${lot.item}`;
  show(byId("price"), `€${price}`, classOf(leader));
  show(byId("leader"), leader === me ? "You lead." : leader ? `${leader} leads.` : "Who will start?");
  for (const button of buttons) button.textContent = `Bid €${price + Number(button.value)}`;
  byId("bids").replaceChildren(...lot.bids.map(bidRow));
  byId("sales").replaceChildren(...sales.map(saleRow));
  checkBids(accepted.get(me) ?? 0);
}

function checkBids(counted) {
  const { pending, confirmed, unknown } = bids;
  const text = `Bids confirmed to this tab: ${confirmed}.`;
  if (pending.size > 0) return show(byId("bids-check"), `… ${text} On their way: ${pending.size}.`);
  const isRight = counted >= confirmed && counted <= confirmed + unknown;
  showVerdict("bids-check", isRight, `${text} Counted by the auction: ${counted}.`);
}

/** Compares what the served accounts were charged with what the replicated auction has sold. */
async function checkMoney() {
  const buyers = [...new Set([me, ...auction.state.owed.keys()])];
  const statements = await Promise.all(buyers.map((name) => db.accounts.get(name).call.statement()));
  owners.set("the auctioneer", await db.auctioneers.get("saleroom").call.pid());
  owners.set("your account", statements[0].pid);
  // Read after the accounts, so that it has every sale that they were charged for.
  const { owed } = await auction.sync();
  const sold = [...owed.values()].reduce((sum, amount) => sum + amount, 0);
  const charged = statements.reduce((sum, { paid }) => sum + paid, 0);
  const text = `Lots sold: €${sold}. Charged to accounts: €${charged}, to yours €${statements[0].paid}.`;
  const isOvercharged = statements.some(({ paid }, i) => paid > (owed.get(buyers[i]) ?? 0));
  if (charged < sold && !isOvercharged) show(byId("money-check"), `… ${text}`);
  else showVerdict("money-check", !isOvercharged, text);
}

function showVerdict(id, isRight, text) {
  show(byId(id), `${isRight ? "✓" : "✗"} ${text}`, isRight ? "right" : "wrong");
}

function tick() {
  const { opensAt, closesAt } = auction.state.lot;
  const left = Math.max(0, closesAt - Date.now());
  show(byId("clock"), isOpen() ? `${Math.ceil(left / 1000)} s` : "Waiting for the hammer …");
  byId("time").value = left / Math.max(1, closesAt - opensAt);
  for (const button of buttons) button.disabled = !isOpen();
  const isOutbid = auction.state.lot.bids[0]?.bidder !== me;
  if (byId("robot").checked && isOpen() && isOutbid && Math.random() < 0.25) void bid(1);
}

auction.subscribe(render);
render();
for (const button of buttons) button.addEventListener("click", () => void bid(Number(button.value)));
setInterval(tick, 100);
for (; ; await pause(1000))
  await checkMoney().catch((error) => show(byId("money-check"), `… No answer: ${error.message}`));
