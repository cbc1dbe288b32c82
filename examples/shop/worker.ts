/** The process that does the steps of an order. Each of them happens once, by the means that fits where its effect is. */
import { assignment } from "../web/process.ts";
import { type Assignment, post, type Report } from "./reports.ts";
import { CATALOG, openShop } from "./shop.ts";

const { site, ...addresses } = assignment<Assignment>();
const { inbox, outbox, queues, ledger } = await openShop(addresses);

const report = (what: Report): Promise<void> => post(`${site}/api/reports`, what);

/** The lease is short, so that nobody waits long for the jobs of a dead worker. */
const options = {
  concurrency: 4,
  lease: 2000,
  onError: (error: unknown) => console.error(`worker: ${String(error)}`),
};

/** In PostgreSQL: by the inbox. `once` leaves the acknowledgement to `run`, and so a gap to be killed in. */
async function charge(): Promise<void> {
  for await (const job of queues.payment.consume(options))
    await job.run(async (order, signal) => {
      const { duplicate } = await inbox.once(
        job.idempotencyKey,
        async (sql) => {
          await sql.query(`INSERT INTO ${ledger} VALUES ($1, $2)`, [order.id, CATALOG[order.item].price]);
          await outbox.enqueue(sql, queues.stock, order, { group: order.item });
        },
        { signal },
      );
      if (duplicate)
        await report({
          order: order.id,
          text: "The payment job came again. The inbox knew it: no second charge.",
        });
      await report({ order: order.id, moment: "payment" });
    });
}

/** In Kvorum: by `job.commit`. */
async function pack(): Promise<void> {
  for await (const job of queues.stock.consume(options))
    await job.run(async (order) => {
      if (job.attempt > 1)
        await report({
          order: order.id,
          text: "The stock job came again. Nothing of its last attempt was committed.",
        });
      await job.commit(async (tx) => {
        const isInStock = (await tx.stock.get(order.item)) > 0;
        if (isInStock) tx.stock.decrement(order.item);
        tx.warehouse.set("orders", String(order.id), isInStock ? "shipped" : "sold out");
        tx.steps.named(isInStock ? "mail" : "refund").enqueue(order);
        await report({ order: order.id, moment: "stock" });
      });
    });
}

async function refund(): Promise<void> {
  for await (const job of queues.refund.consume(options))
    await job.run((order) =>
      inbox.commit(job, async (sql) => {
        await sql.query(`INSERT INTO ${ledger} VALUES ($1, $2)`, [order.id, -CATALOG[order.item].price]);
        await outbox.enqueue(sql, queues.mail, order);
      }),
    );
}

/** Outside: only as far as the service honours the idempotency key. */
async function mail(): Promise<void> {
  for await (const job of queues.mail.consume(options))
    await job.run(async (order) => {
      await post(`${site}/api/mails`, { order: order.id }, job.idempotencyKey);
      await report({ order: order.id, moment: "mail" });
    });
}

await Promise.all([charge(), pack(), refund(), mail()]);
