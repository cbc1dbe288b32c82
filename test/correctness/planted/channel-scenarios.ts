/** Directed scenarios of channels, for what the workload `subscribers` is too small or too blind to see. */
import { channelEndpoints } from "../../../src/cli/tools/sim/endpoints.ts";
import { checkSubscriptions } from "../../../src/sim/checkers/features/subscriptions.ts";
import { simulateWith } from "../../../src/sim/simulate-application.ts";
import { SimulatedCluster } from "../../../src/sim/simulated-cluster.ts";
import { LISTENERS } from "../../../src/sim/workloads/subscribers/listeners.ts";
import { publishOn } from "../../../src/sim/workloads/subscribers/publishers.ts";
import { ChannelRecord } from "../../../src/sim/workloads/subscribers/record.ts";
import { CHANNELS, DECLARED, type Declared } from "../../../src/sim/workloads/subscribers/scene.ts";
import { calmOptions, type Directed } from "./directed.ts";

const MIB = 1 << 20;
/** More than a node holds for a subscriber. */
const FLOOD_MESSAGES = 40;
const HESITATION_MS = 200;

async function runFlood(seed: number): Promise<readonly string[]> {
  let record: ChannelRecord;
  const { problems } = await simulateWith<Declared>(
    {
      client: { keyspaces: DECLARED },
      promises: { keepsOrder: false },
      verdict: () => checkSubscriptions({ ...record.history(CHANNELS, true), commits: [], hadFaults: false }),
      async test({ spawn, until, sleep }, recorder, isHealed, application) {
        const { cluster } = application;
        record = new ChannelRecord(recorder);
        const scene = { cluster, endpoints: channelEndpoints(application), record, isHealed };
        const name = seed % 2 === 0 ? "PSUBSCRIBE" : "HTTP by pattern";
        record.start(name);
        const reader = spawn(name, (db) => LISTENERS[name]!(scene, name, db));
        await until("it has subscribed", () => record.isEverybodySubscribed);
        reader.pause();
        const line = scene.endpoints.connect(cluster.hosts[0]!);
        const flood = Array.from({ length: FLOOD_MESSAGES }, () =>
          publishOn(scene, line, "the test", "PUBLISH", CHANNELS[0]!, MIB),
        );
        await sleep(HESITATION_MS);
        reader.restore();
        await Promise.all(flood);
        await sleep(1000);
      },
    },
    calmOptions(seed),
  );
  return problems;
}

const CROWD = 2000;
const MESSAGE_BYTES = 100 << 10;
/** Copying so much takes some milliseconds. */
const MAX_TURN_BYTES = 32 * MIB;

/** Work takes no virtual time, so this counts it for each event of the node. */
function runCrowd(seed: number): Promise<readonly string[]> {
  const cluster = new SimulatedCluster({ seed, nodes: 1 });
  const { scheduler } = cluster;
  cluster.start();
  cluster.untilReady(30_000);
  const { channels } = cluster.hosts[0]!.node!;
  const name = Buffer.from("news");
  const turns = new Map<number, number>();
  let [heard, encoded] = [0, 0];
  const encode = (): number => ++encoded;
  for (let i = 0; i < CROWD; i++)
    channels.subscribe(name, {
      onMessage(_channel, { length }, _pattern, _position, delivery) {
        heard++;
        delivery.encoded(encode);
        turns.set(scheduler.events, (turns.get(scheduler.events) ?? 0) + length);
      },
      onInterrupted: () => undefined,
    });
  channels.publish(name, new Uint8Array(MESSAGE_BYTES), () => undefined);
  scheduler.runUntil(() => heard === CROWD, scheduler.now() + 5000);
  const most = Math.max(...turns.values());
  return Promise.resolve([
    ...(heard === CROWD ? [] : [`fan-out: ${heard} of ${CROWD} subscribers have the message`]),
    ...(encoded <= 1 ? [] : [`fan-out: one message was encoded ${encoded} times`]),
    ...(most <= MAX_TURN_BYTES ? [] : [`fan-out: subscribers got ${most} bytes in one turn`]),
  ]);
}

export const CHANNEL_SCENARIOS = {
  flood: {
    meaning: "a burst of large messages, for a subscriber that hesitates for a moment",
    run: runFlood,
  },
  crowd: { meaning: "one large message for thousands of subscribers at one node", run: runCrowd },
} as const satisfies Record<string, Directed>;
