/** Keys that are only ever added, while others page through them in both directions, and count them. */
import { scanArgs, type ScanPage } from "../../api/scan-call.ts";
import { firstCallOf } from "../../core/algorithms/first-call.ts";
import { binaryString } from "../../core/bytes.ts";
import { restOf, type Span } from "../../core/placement/spans.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import type { Actor, ActorContext } from "../operations/actor.ts";
import { checkScans } from "../checkers/features/scans.ts";
import { readCounter } from "./counters.ts";
import { type MakeWorkload, commandOf, operationOf, setCommand } from "../operations/workload.ts";
import * as setCalls from "../../api/types/set/calls.ts";

/** After this time, assume that the node died with the request. */
const ABANDON_AFTER_MS = 6000;

export const scans: MakeWorkload = (prefix) => ({
  name: "scans",
  model: null,
  placement: "range",
  comparesReplicas: true,
  keys: [prefix],
  pause: 80,
  plan(random, unique) {
    const key = `${prefix}${Math.floor(random.next() * 100)}.${unique}`;
    const call = random.next() < 0.8 ? setCommand(key, "1") : commandOf(key, setCalls.add(["1"]));
    return operationOf("insert", prefix, key, call);
  },
  actor: (context) => reader(context, prefix),
  lastRead: readCounter,
  verdicts: (operations) => [checkScans(operations)],
});

function reader(context: ActorContext, prefix: string): Actor {
  const { cluster, random } = context;
  /** Sends the call to any node. The reply is null on failure. */
  function ask(call: CommandCall, done: (reply: Reply) => void): void {
    const { node, clock } = random.pick(cluster.hosts);
    const shard = node?.shards().find(({ keyspace }) => `${keyspace}:` === prefix);
    const end = firstCallOf((reply: Reply) => done(reply instanceof Failure ? null : reply));
    cluster.scheduler.after(shard === undefined ? 0 : ABANDON_AFTER_MS, () => end(null));
    if (shard !== undefined) clock?.deliver(() => node!.executeOn(shard.group, call, {}, end));
  }

  function scan(
    rest: Span,
    reverse: boolean,
    found: readonly string[],
    done: (keys: string[] | null) => void,
  ): void {
    const args = scanArgs({ ...rest, reverse, limit: random.integer(1, 80), values: false, type: "" });
    ask(internalCall(".range-scan", ...args), (page) => {
      if (page === null) return done(null);
      const [next, keys] = page as ScanPage;
      const all = [...found, ...keys.map((key) => binaryString(key))];
      return next === null ? done(all) : scan(restOf(rest, binaryString(next), reverse), reverse, all, done);
    });
  }

  return {
    act(done) {
      const span = { from: `${prefix}${random.integer(0, 4)}`, to: `${prefix}${random.integer(5, 9)}z` };
      const f = random.pick(["scan", "scan-back", "count"]);
      const note = context.invoke(f, prefix, [span.from, span.to]);
      const end = (result: string[] | number | null): void => {
        note(result === null ? "fail" : "ok", result);
        done();
      };
      if (f === "count") ask(internalCall(".dbsize"), (count) => end(count as number | null));
      else scan(span, f === "scan-back", [], end);
    },
  };
}
