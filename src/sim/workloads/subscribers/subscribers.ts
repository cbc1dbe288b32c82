/** Publishers and subscribers at all nodes and through every interface, whose own processes fail too. */
import { textOf } from "../../operations/workload.ts";
import { checkSubscriptions } from "../../checkers/features/subscriptions.ts";
import { type Verdict, worst } from "../../checkers/verdict.ts";
import { isCalm, type SimulationOptions } from "../../simulate.ts";
import { pick, sleep } from "../objects/journal.ts";
import type { ObjectWorkload } from "../objects/recorder.ts";
import type { EndpointsOf, RedisLine } from "./endpoints.ts";
import { LISTENERS } from "./listeners.ts";
import { publishOn, publishTyped, publishWithRedis } from "./publishers.ts";
import { ChannelRecord } from "./record.ts";
import {
  CHANNELS,
  type ChannelScene,
  DECLARED,
  type Declared,
  LOGS,
  NOTIFICATIONS,
  NOTIFYING_LOG,
} from "./scene.ts";

const POLL_MS = 250;
/** After the faults and the last message, a subscriber has heard everything or is told within this time. */
const TELLING_LIMIT_MS = 15_000;

export function subscribers(options: SimulationOptions, endpointsOf: EndpointsOf): ObjectWorkload<Declared> {
  let record: ChannelRecord | undefined;
  const logs = new Map<string, readonly number[]>();
  let isOver = false;
  const judge = (channels: readonly string[], keys: readonly string[]): Verdict =>
    checkSubscriptions({
      ...record!.history(channels, isOver),
      commits: keys.map((key) => logs.get(key) ?? []),
      hadFaults: !isCalm(options),
    });
  // Notifications keep no order with the messages of channels.
  const verdict = (): Verdict => worst([judge(CHANNELS, LOGS), judge([NOTIFICATIONS], [NOTIFYING_LOG])]);

  /** Waits until all have heard everything, for longer than that may take. */
  const settle = async (scene: ChannelScene): Promise<boolean> => {
    for (const key of [...LOGS, NOTIFYING_LOG]) logs.set(key, await readLog(scene, key));
    isOver = true;
    for (let waited = 0; waited < TELLING_LIMIT_MS; waited = 2 * waited + POLL_MS) {
      await sleep(waited + POLL_MS);
      if (verdict().ok === true) return true;
    }
    return false;
  };

  return {
    client: { keyspaces: DECLARED },
    promises: { keepsOrder: false },
    verdict: () => record && verdict(),
    async test({ spawn, run, until }, recorder, isHealed, application) {
      const own = (record = new ChannelRecord(recorder));
      const scene = { cluster: application.cluster, endpoints: endpointsOf(application), record, isHealed };
      for (const [name, listen] of Object.entries(LISTENERS))
        spawn(name, (db) => {
          own.start(name);
          return listen(scene, name, db);
        });
      const publishers = Array.from({ length: options.clients }, (_, i) =>
        run(`publisher ${i + 1}`, (db, life) =>
          (i % 3 === 1 ? publishTyped : publishWithRedis)(scene, `publisher ${i + 1}.${life}`, db),
        ),
      );
      await Promise.all(publishers);
      // First in silence, since a later message could reveal that the last ones were lost.
      if (!(await settle(scene))) return;
      await until("all have subscribed again", () => own.isEverybodySubscribed);
      for (const channel of [...CHANNELS, NOTIFICATIONS]) {
        const way = channel === NOTIFICATIONS ? "SET" : "PUBLISH";
        await atSomeNode(scene, (line) => publishOn(scene, line, "the test", way, channel));
      }
      await settle(scene);
    },
  };
}

/** Tries until `attempt` succeeds. */
async function atSomeNode<T>(
  { cluster, endpoints }: ChannelScene,
  attempt: (line: RedisLine) => Promise<T | false>,
): Promise<T> {
  for (; ; await sleep(POLL_MS)) {
    const line = endpoints.connect(pick(cluster.hosts));
    const result = await attempt(line);
    line.close();
    if (result !== false) return result;
  }
}

const readLog = (scene: ChannelScene, key: string): Promise<readonly number[]> =>
  atSomeNode(scene, async (line) => {
    const reply = await line.send(["LRANGE", key, "0", "-1"]);
    return Array.isArray(reply) && reply.map((id) => Number(textOf(id)));
  });
