/**
 * Redis connections that stay with their node while it runs. They pipeline increments, use transactions and
 * scripts, and read with `READONLY`. Counters are their own versions.
 */
import { isDefinite } from "../../core/errors.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Clock } from "../../core/world.ts";
import type { CallOptions, KvorumNode } from "../../node/api.ts";
import { SeenPositions } from "../../node/requests/seen-positions.ts";
import type { Actor, ActorContext } from "../operations/actor.ts";
import { checkLinearizability } from "../checkers/consistency/linearizability.ts";
import { checkSessionGuarantees } from "../checkers/consistency/sessions.ts";
import {
  checkPipelineOrder,
  checkWritesAreRepeated,
  NOT_REPEATED,
} from "../checkers/features/connections.ts";
import { MODELS } from "../checkers/consistency/object-kinds.ts";
import type { Operation } from "../history/event.ts";
import { increment, numberOf, readCounter } from "./counters.ts";
import {
  commandCall,
  type MakeWorkload,
  numberedKeys,
  pick,
  pickSeveral,
  getCommand,
} from "../operations/workload.ts";

const TIMEOUT_MS = 4000;
/** Retries pause in between, so a node may give a write up this long before its deadline. */
const DEADLINE_MARGIN_MS = 500;
const POLL_MS = 10;
const READ_INTERVAL_MS = 1;
const MAX_PIPELINE = 4;
const SCRIPT = "return redis.call('incr', KEYS[1])";

class RedisClient {
  readonly node: KvorumNode;
  /** Commands without a reply. */
  open = 0;
  readonly #context: ActorContext;
  readonly #session: string;
  readonly #reading: CallOptions;
  readonly #writing: CallOptions;

  constructor(context: ActorContext, node: KvorumNode) {
    this.node = node;
    this.#context = context;
    this.#session = `connection ${context.unique()}`;
    const options = { timeout: TIMEOUT_MS, positions: new SeenPositions() };
    this.#reading = { ...options, consistency: "sequential" };
    this.#writing = context.ack === null ? options : { ...options, ack: context.ack };
  }

  read(key: string): void {
    const end = this.#context.invoke("read", key, null, this.#session);
    this.open++;
    this.node.execute(getCommand(key), this.#reading, (reply) => {
      this.open--;
      if (reply instanceof Failure) end("fail");
      else end("ok", numberOf(reply), { version: numberOf(reply) });
    });
  }

  /** Pipelines the reads: each is sent shortly after the previous one, without waiting for its reply. */
  readRepeatedly(key: string, count: number, clock: Clock): void {
    this.read(key);
    if (count === 1) return;
    this.open++;
    clock.setTimer(READ_INTERVAL_MS, () => {
      this.readRepeatedly(key, count - 1, clock);
      this.open--;
    });
  }

  increment(key: string, byScript: boolean): void {
    const call = byScript ? commandCall("eval", SCRIPT, "1", key) : commandCall("incr", key);
    this.node.execute(call, this.#writing, this.#beginWrite(key));
  }

  incrementTogether(keys: readonly string[]): void {
    const ends = keys.map((key) => this.#beginWrite(key));
    const calls = keys.map((key) => commandCall("incr", key));
    this.node.transaction(calls, [], this.#writing, (reply) =>
      ends.forEach((end, i) => end(reply instanceof Failure ? reply : (reply as readonly Reply[])[i]!)),
    );
  }

  #beginWrite(key: string): (reply: Reply) => void {
    const { scheduler } = this.#context.cluster;
    const end = this.#context.invoke("increment", key, 1, this.#session);
    const dueAt = scheduler.now() + TIMEOUT_MS - DEADLINE_MARGIN_MS;
    this.open++;
    return (reply) => {
      this.open--;
      if (!(reply instanceof Failure)) return end("ok", reply as number, { version: reply as number });
      if (isDefinite(reply)) return end("fail");
      const problem = this.node.status().obstacle?.problem;
      const isExcused = scheduler.now() > dueAt || (problem !== undefined && problem !== "no-leader");
      return end("info", 1, { error: isExcused ? reply.code! : NOT_REPEATED });
    };
  }
}

function connectionActor(context: ActorContext, keys: readonly string[]): Actor {
  const { cluster, random } = context;
  let host = random.pick(cluster.hosts);
  let connection: RedisClient | null = null;

  const send = (to: RedisClient, clock: Clock): void => {
    const kind = random.next();
    const key = pick(random, keys);
    if (kind < 0.15) to.readRepeatedly(key, 2 * MAX_PIPELINE, clock);
    else if (kind < 0.5) for (const each of keys) to.read(each);
    else if (kind < 0.6) to.incrementTogether(pickSeveral(random, keys, 2));
    else if (kind < 0.7) to.increment(key, true);
    else for (let left = random.next() * MAX_PIPELINE; left > 0; left--) to.increment(key, false);
  };

  return {
    act(done) {
      if (connection?.node !== host.node) {
        host = random.pick(cluster.hosts);
        connection = host.node && new RedisClient(context, host.node);
      }
      const [current, { clock }] = [connection, host];
      let isSent = false;
      const poll = (): void => {
        if (current === null || clock === null || clock.killed || (isSent && current.open === 0)) done();
        else cluster.scheduler.after(POLL_MS, poll);
      };
      cluster.scheduler.after(POLL_MS, poll);
      if (current === null) return;
      clock?.deliver(() => {
        isSent = true;
        send(current, clock);
      });
    },
  };
}

export const connections: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  return {
    name: "connections",
    model: null,
    keys,
    pause: 15,
    plan(random) {
      const key = pick(random, keys);
      return random.next() < 0.6
        ? { ...readCounter(key), version: (replies) => numberOf(replies[0]) }
        : { ...increment(key, 1), version: (replies) => replies[0] as number };
    },
    actor: (context) => connectionActor(context, keys),
    lastRead: readCounter,
    verdicts: (operations) => {
      const isLinearizable = ({ f, node }: Operation): boolean => f !== "read" || node !== undefined;
      return [
        checkWritesAreRepeated(operations),
        checkSessionGuarantees(operations),
        checkPipelineOrder(operations),
        checkLinearizability(operations.filter(isLinearizable), MODELS.counter),
      ];
    },
  };
};
