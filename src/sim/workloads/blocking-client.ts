/** A Redis client that blocks, at any node. If its node dies, it never learns the outcome. */
import { ERRORS } from "../../core/errors.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import type { Actor, Stage } from "../actors/actor.ts";
import type { HistoryValue } from "../history/event.ts";

export interface BlockingStep {
  readonly f: string;
  readonly key: string;
  readonly value: HistoryValue;
  readonly call: CommandCall;
  readonly output: (reply: Reply) => HistoryValue;
}

export function blockingClient(stage: Stage, next: () => BlockingStep): Actor {
  const { cluster, random, ack } = stage;
  return {
    heal: () => undefined,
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
      const end = stage.invoke(f, key, value);
      clock?.deliver(() =>
        node.block(call, ack === null ? {} : { ack }, (reply) => {
          if (clock.killed) return;
          answered = true;
          if (reply instanceof Failure)
            end(reply.code === null || ERRORS[reply.code].definite ? "fail" : "info");
          else end("ok", output(reply));
        }),
      );
    },
  };
}
