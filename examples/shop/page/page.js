const REFRESH_MS = 300;
const VERDICTS = {
  balanced: ["The books balance", "right"],
  wrong: ["The books do not balance", "wrong"],
  working: ["Orders are under way …", ""],
  unreachable: ["Kvorum is down; orders are still taken", "wrong"],
};

const byId = (id) => document.getElementById(id);

function element(tag, className, ...children) {
  const made = Object.assign(document.createElement(tag), { className });
  made.append(...children);
  return made;
}

async function ask(path, options) {
  const response = await fetch(path, options);
  const body = await response.json();
  if (!response.ok) throw new Error(body.error.message);
  return body;
}

function step(times, pending, done) {
  if (times === 0) return element("span", "", `${pending} …`);
  return times === 1
    ? element("span", "right", `✓ ${done}`)
    : element("span", "wrong", `${done} (${times} times)`);
}

function orderRow({ id, item, charges, refunds, paid, stock, mails, story }) {
  const steps = [
    step(1, "Order", `Order ${id}: ${item}`),
    step(charges, "Payment", refunds > 0 ? "Paid, refunded" : `Paid €${paid}`),
    step(stock === null ? 0 : 1, "Stock", stock === "shipped" ? "Shipped" : "Sold out"),
    step(mails, "Mail", "Mail sent"),
  ];
  const notes = story.map(({ text, isKill }) => element("p", isKill ? "wrong" : "", text));
  return element("li", "", element("div", "steps", ...steps), ...notes);
}

function lineRow({ what, found, against, expected }) {
  const cells = [what, `${found} ${found === expected ? "=" : "≠"} ${expected}`, against];
  return element("tr", "", ...cells.map((text) => element("td", "", text)));
}

function processChip({ name, pid }) {
  return pid === null
    ? element("li", "wrong", `${name}: killed`)
    : element("li", "right", `${name}: pid ${pid}`);
}

function announce(textContent, className) {
  if (byId("verdict").textContent !== textContent) Object.assign(byId("verdict"), { textContent, className });
}

function show({ lines, orders, shelves, outbox, processes }) {
  shelves.forEach(({ item, price, left }, i) => {
    const option = (byId("item").options[i] ??= new Option("", item));
    option.text = `A ${item}, €${price} (${left} left)`;
  });
  byId("lines").replaceChildren(...lines.map(lineRow));
  byId("outbox").textContent =
    `Rows in the outbox: ${outbox.waiting}. Lag: ${(outbox.lag / 1000).toFixed(1)} s.`;
  byId("processes").replaceChildren(...processes.map(processChip));
  byId("orders").replaceChildren(
    ...(orders.length > 0 ? orders.map(orderRow) : [element("li", "", "None yet.")]),
  );
}

let shown = "";
async function refresh() {
  try {
    const books = await ask("/api/books");
    announce(...VERDICTS[books.verdict]);
    if (JSON.stringify(books) !== shown) show(books);
    shown = JSON.stringify(books);
  } catch (error) {
    announce(`The shop does not answer: ${error.message}`, "wrong");
  }
  setTimeout(refresh, REFRESH_MS);
}

/** The keys of the orders that may or may not have been taken, by item. Ordering that item again repeats the order. */
const unconfirmed = new Map();

// The second click of a double click is no second order.
byId("order").addEventListener("click", (event) => {
  if (event.detail > 1 && event.target.closest("button") !== null) event.preventDefault();
});

byId("order").addEventListener("submit", async (event) => {
  event.preventDefault();
  byId("problem").textContent = "";
  const item = byId("item").value;
  const key = unconfirmed.get(item) ?? crypto.randomUUID();
  unconfirmed.set(item, key);
  try {
    await ask("/api/orders", {
      method: "POST",
      headers: { "content-type": "application/json", "idempotency-key": key },
      body: JSON.stringify({ item, kill: event.submitter?.value || undefined }),
    });
    unconfirmed.delete(item);
  } catch (error) {
    byId("problem").textContent = `The order was not confirmed: ${error.message}`;
  }
});

void refresh();
