/** One directory in a shard in memory. */
import { binaryBytes } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { call, Shard } from "../../data.testkit.ts";
import * as calls from "../../../api/types/directory/calls.ts";
import type { DirectoryCall, Joining } from "../../../api/types/directory/calls.ts";
import { BATCH } from "../../../api/types/directory/limits.ts";
import type { Order, Owner } from "../../../api/types/directory/replies.ts";

export class TestDirectory extends Shard {
  /** A refusal is thrown. */
  ask<R>({ name, kind, rest, decode }: DirectoryCall<R>): R {
    const asked = call(name, "d", ...rest);
    const reply = kind === "read" ? this.read(asked, this.time) : this.write(asked)[0]!;
    if (reply instanceof Failure) throw new Error(reply.message);
    return decode(reply);
  }

  /** Answers the lease. */
  join(url: string, options: Omit<Joining, "url"> = {}): number {
    return this.ask(calls.join({ url, ttl: 3_600_000, ...options })).lease;
  }

  owner(key: string): Owner {
    return this.ask(calls.lookup([key])).keys[0]!.owners[0]!;
  }

  fill(count: number): void {
    for (let at = 0; at < count; at += BATCH)
      this.ask(calls.lookup(Array.from({ length: Math.min(BATCH, count - at) }, (_, i) => `room:${at + i}`)));
  }

  counts(): number[] {
    return this.ask(calls.info()).servers.map(({ keys }) => keys);
  }

  /** Fetches and confirms the next orders of a server. */
  orders(lease: number): readonly Order[] {
    const { orders, cursor } = this.ask(calls.orders(lease, 0));
    this.ask(calls.renew({ lease, seen: cursor }));
    return orders;
  }

  /** The state of a key is its name. */
  obey(lease: number): void {
    const recalled = this.orders(lease).filter(({ action }) => action === "release");
    if (recalled.length > 0)
      this.ask(
        calls.release(
          lease,
          recalled.map(({ key, token }) => ({ token, state: binaryBytes(key) })),
        ),
      );
  }

  finishMoves(): void {
    for (let info = this.ask(calls.info()); info.moving > 0; info = this.ask(calls.info()))
      for (const { lease } of info.servers) this.obey(lease);
  }
}
