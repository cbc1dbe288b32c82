/** A Redis client that blocks, at any node. If its node dies, it never learns the outcome. */
import { isDefinite } from "../../core/errors.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Actor, ActorContext } from "../operations/actor.ts";
import type { HistoryValue } from "../history/event.ts";
import type { DatabaseCall } from "../../data/engine/database-call.ts";

export interface BlockingStep {
  readonly f: string;
  readonly key: string;
  readonly value: HistoryValue;
  readonly call: DatabaseCall;
  readonly output: (reply: Reply) => HistoryValue;
}

export function blockingClient(context: ActorContext, next: () => BlockingStep): Actor {
  const { cluster, random, ack } = context;
  return {
    act(done) {
      const { node, clock } = random.pick(cluster.hosts);
      let answered = false;
      const look = (): void => {
        if (answered || node === null || clock === null || clock.killed) done();
        else cluster.scheduler.after(20, look);
      };
      cluster.scheduler.after(20, look);
      if (node === null) return;
      const { f, key, value, call, output } = next();
      const end = context.invoke(f, key, value);
      clock?.deliver(() =>
        node.block(call, ack === null ? {} : { ack }, (reply) => {
          if (clock.killed) return;
          answered = true;
          if (reply instanceof Failure) end(isDefinite(reply) ? "fail" : "info");
          else end("ok", output(reply));
        }),
      );
    },
  };
}
