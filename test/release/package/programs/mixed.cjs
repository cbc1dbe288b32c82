/** A class of `kvorum-client`, which the simulator and the gateway of `kvorum` run. */
const assert = require("node:assert/strict");
const { context, PublicError, served, table } = require("kvorum-client");
const { PageError } = require("kvorum-client/page");
const { gateway } = require("kvorum/gateway");
const { simulate } = require("kvorum/testing");

for (const path of ["", "/gateway", "/page"])
  assert.deepEqual({ ...require(`kvorum-client${path}`) }, { ...require(`kvorum${path || "/client"}`) });

class Seats {
  rows = table();
  async take() {
    const holder = await this.rows.get("a1");
    if (holder !== undefined) throw new PublicError(`taken by ${holder}`);
    this.rows.set("a1", context().caller.id);
  }
}

simulate({ keyspaces: { seats: served(Seats) }, seeds: 1 }, async ({ spawn, visit }) => {
  const server = spawn("server", async (db) => {
    // Lost leases are expected under faults.
    await db.seats.serve({ onError: () => {} });
    const seats = { expose: ["take"], allow: () => true, view: () => null };
    return gateway(db, { authenticate: () => ({ id: "ada" }), objects: { seats }, onError: () => {} });
  });
  const { call } = visit("ada", [server], { token: "ada" }).page.seats.get("hall");
  await call.take();
  await assert.rejects(
    call.take(),
    (error) => error instanceof PageError && error.message === "taken by ada",
  );
}).then(
  () => console.log("mixed"),
  (error) => {
    console.error(error);
    process.exit(1);
  },
);
