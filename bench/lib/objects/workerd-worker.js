/** Runs in workerd: `POST /NAME/AMOUNT` adds to a Durable Object, and `GET /NAME` returns its totals. */
import { DurableObject } from "cloudflare:workers";

export class Tally extends DurableObject {
  #state = this.ctx.storage.kv.get("state") ?? { calls: 0, sum: 0, text: "" };

  /** The output gate holds the reply until the write is on disk. */
  add(amount, text) {
    this.#state = { calls: this.#state.calls + 1, sum: this.#state.sum + amount, text };
    this.ctx.storage.kv.put("state", this.#state);
    return null;
  }

  totals() {
    return this.ctx.storage.kv.get("state");
  }
}

export default {
  async fetch(request, { TALLIES }) {
    const [, name, amount] = new URL(request.url).pathname.split("/");
    const tally = TALLIES.get(TALLIES.idFromName(name));
    if (request.method === "GET") return Response.json(await tally.totals());
    return Response.json(await tally.add(Number(amount), await request.text()));
  },
};
