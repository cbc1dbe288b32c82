/** Subscribers by name and by pattern, through each interface. They subscribe again whenever they are told. */
import type { Database } from "../../../client/connect.ts";
import type { SimulatedHost } from "../../simulated-host.ts";
import { below, pick, sleep } from "../objects/journal.ts";
import type { Hearer } from "./endpoints.ts";
import {
  channelOf,
  CHANNELS,
  type ChannelScene,
  type Declared,
  idOf,
  KINDS,
  NOTIFICATIONS,
  TOPICS,
} from "./scene.ts";

type Listener = (scene: ChannelScene, process: string, db: Database<Declared>) => Promise<void>;

const MAX_RECONNECT_MS = 200;
/** Notifications are enabled as the workload begins, and may take a second to take effect. */
const ENABLING_MS = 1100;

const someChannel = (): string => channelOf(pick(KINDS), pick(TOPICS));

/** `open` subscribes at a node to the channels that `draw` has chosen. */
function atEndpoint(
  draw: () => readonly string[],
  open: (scene: ChannelScene, host: SimulatedHost, channels: readonly string[], hearer: Hearer) => void,
): Listener {
  return async (scene, process) => {
    const { record, cluster } = scene;
    for (let isFirst = true; ; isFirst = false) {
      const channels = draw();
      await sleep(isFirst && channels[0] === NOTIFICATIONS ? ENABLING_MS : below(MAX_RECONNECT_MS));
      const host = pick(cluster.hosts);
      await new Promise<void>((ended) =>
        open(scene, host, channels, {
          onConfirmed: () => record.confirm(process, `at ${host.name}`, channels),
          onMessage(channel, message) {
            if (channels[0] !== NOTIFICATIONS) record.hear(process, channel, idOf(message));
            else record.hear(process, NOTIFICATIONS, Number(channel.split(":").at(-1)));
          },
          onEnd() {
            record.tell(process);
            ended();
          },
        }),
      );
    }
  };
}

function typed(isPattern: boolean): Listener {
  return async ({ record }, process, db) => {
    const kind = pick(KINDS);
    const topics = isPattern ? TOPICS : [pick(TOPICS)];
    const channels = topics.map((topic) => channelOf(kind, topic));
    const events = isPattern ? db[kind].subscribe({ pattern: "*" }) : db[kind].topic(topics[0]!).subscribe();
    await events.started();
    record.confirm(process, "from its start", channels);
    for await (const event of events) {
      if (event.kind === "invalid") throw event.error;
      if (event.kind === "gap") record.confirm(process, `after a gap: ${event.reason}`, channels);
      else record.hear(process, channelOf(kind, event.topic!), Number.parseInt(event.value, 10));
    }
  };
}

export const LISTENERS: Readonly<Record<string, Listener>> = {
  SUBSCRIBE: atEndpoint(
    () => [...new Set([someChannel(), someChannel(), someChannel()])],
    ({ endpoints }, host, channels, hearer) => endpoints.subscribe(host, channels, false, hearer),
  ),
  PSUBSCRIBE: atEndpoint(
    () => CHANNELS,
    ({ endpoints }, host, _, hearer) => endpoints.subscribe(host, ["*news:?"], true, hearer),
  ),
  "PSUBSCRIBE to keys": atEndpoint(
    () => [NOTIFICATIONS],
    ({ endpoints }, host, channels, hearer) => endpoints.subscribe(host, channels, true, hearer),
  ),
  "HTTP by name": atEndpoint(
    () => [someChannel()],
    ({ endpoints }, host, [channel], hearer) => endpoints.listen(host, channel!, false, hearer),
  ),
  "HTTP by pattern": atEndpoint(
    () => CHANNELS,
    ({ endpoints }, host, _, hearer) => endpoints.listen(host, "*news:?", true, hearer),
  ),
  "HTTP to keys": atEndpoint(
    () => [NOTIFICATIONS],
    ({ endpoints }, host, [pattern], hearer) => endpoints.listen(host, pattern!, true, hearer),
  ),
  "typed by name": typed(false),
  "typed by pattern": typed(true),
};
