/** Three nodes with several shards and keyspaces run a pipeline as one Redis does, while a second connection watches. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { administer } from "../../../src/cli/shared/remote/http-client.ts";
import { createNode, type EmbeddedNode } from "../../../src/entries/index.ts";
import { TestClient, type Wire } from "../../../src/server/resp/client.testkit.ts";
import { tries } from "../../extent.ts";
import { lacks } from "../../requirements.ts";
import { differences } from "./comparison.testkit.ts";
import { dataFolder } from "./folder.testkit.ts";
import {
  disorder,
  KEYS,
  KEYSPACES,
  pipelines,
  probes,
  replacing,
  type Step,
  TICK,
  type TickRead,
  TICKS,
} from "./pipelines.testkit.ts";
import { type RunningRedis, startRedis } from "./redis.testkit.ts";

/** Only scripts may be refused, for keys beyond their shard. */
const REFUSAL = /CROSSSLOT|non local key|cannot list or count keys/;
const isRefusal = (reply: Wire | undefined): boolean =>
  typeof reply === "string" && reply.startsWith("-") && REFUSAL.test(reply);
const isScript = ([name]: readonly string[]): boolean => name!.startsWith("EVAL");

/** A step, with the reply to each of its commands. */
interface Run {
  readonly step: Step;
  readonly replies: readonly Wire[];
}

async function run(client: TestClient, steps: readonly Step[]): Promise<Run[]> {
  const replies = await client.pipeline(...steps.flat());
  return steps.map((step) => ({ step, replies: replies.splice(0, step.length) }));
}

function withoutRefused({ step, replies }: Run): Run {
  if (step.some(isScript) && replies.some(isRefusal)) return { step: [], replies: [] };
  const results = replies.at(-1);
  if (step.length === 1 || !Array.isArray(results)) return { step, replies };
  const isKept = (_: unknown, at: number): boolean =>
    !(isScript(step[at]!) && isRefusal(results[at - 1] as Wire));
  const kept = (results as Wire[]).filter((each, at) => isKept(each, at + 1));
  return { step: step.filter(isKept), replies: [...replies.slice(0, -1).filter(isKept), kept] };
}

describe.skipIf(lacks("redis-server"))("pipelines on three nodes", () => {
  let directory: string;
  let redis: RunningRedis;
  let nodes: EmbeddedNode[];

  beforeAll(async () => {
    directory = await dataFolder();
    redis = await startRedis();
    const ports = await freePorts(3);
    const options = {
      initial: ports.map((port, at) => `n${at}=127.0.0.1:${port}`),
      respPort: 0,
      httpPort: 0,
      defaultShards: 3,
    };
    nodes = await Promise.all(
      ports.map((peerPort, at) =>
        createNode({ ...options, name: `n${at}`, peerPort, dataDir: join(directory, `n${at}`) }),
      ),
    );
    for (const node of nodes) await node.ready();
    for (const spec of KEYSPACES)
      await administer(`http://${nodes[0]!.addresses.http}`, { type: "keyspace-create", spec });
  });

  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.close()));
    await redis.close();
    await rm(directory, { recursive: true });
  });

  test("replies agree with Redis, or scripts are refused, and all steps are seen whole and in order", async () => {
    const model = await redis.connect();
    const connect = (): Promise<TestClient[]> =>
      Promise.all(nodes.map(({ addresses }) => TestClient.connect(addresses.resp!)));
    const [writers, watchers] = [await connect(), await connect()];
    const met = { scripts: 0, refusals: 0, betweenSteps: 0 };

    async function compare(
      abstract: Step[],
      asked: Step[],
      tick: string,
      writerAt: number,
      watcherAt: number,
    ): Promise<void> {
      const [writer, watcher] = [writers[writerAt]!, watchers[watcherAt]!];
      for (const client of [model, writer]) {
        await client.call("DEL", ...KEYS, ...TICKS);
        await client.call("SET", tick, 0);
      }

      let isWriting = true;
      const steps = abstract.map((step) => replacing(step, TICK, tick));
      const writing = run(writer, steps).finally(() => (isWriting = false));
      const rounds: Run[][] = [];
      // oxlint-disable-next-line no-unmodified-loop-condition -- The pipeline's end sets it.
      while (isWriting) rounds.push((await run(watcher, [[["INCR", tick]], ...asked])).slice(1));
      const ours = (await writing).map(withoutRefused);

      const states = [await run(model, asked)];
      const ticks: TickRead[] = [];
      const wrong: string[] = [];
      for (const [at, { step, replies }] of ours.entries()) {
        const [theirs, ...state] = await run(model, [step, ...asked]);
        states.push(state);
        if (step[0]?.[1] === tick) ticks.push({ step: at, round: Number(replies[0]) });
        else wrong.push(...differences(step, theirs!.replies, replies));
        if (steps[at]!.some(isScript)) met[step.length === steps[at]!.length ? "scripts" : "refusals"]++;
      }
      expect(wrong).toEqual([]);

      const sightings = rounds.flatMap((runs, round) =>
        runs.map(({ step, replies }, probe) => ({
          text: JSON.stringify([step, replies.at(-1)]),
          round: round + 1,
          fits: (done: number): boolean =>
            differences(step, states[done]![probe]!.replies, replies).length === 0,
        })),
      );
      expect(disorder(steps.length, ticks, sightings)).toBeNull();
      met.betweenSteps += sightings.filter(({ fits }) => !fits(0) && !fits(steps.length)).length;
    }

    const node = fc.nat(nodes.length - 1);
    // A race does not repeat reliably, so shrinking would only take time.
    await fc.assert(fc.property(pipelines, probes, fc.constantFrom(...TICKS), node, node, compare), {
      ...tries(50),
      endOnFailure: true,
    });
    for (const client of [model, ...writers, ...watchers]) await client.close();
    expect(Object.entries(met).filter(([, count]) => count < 10)).toEqual([]);
  });
});
