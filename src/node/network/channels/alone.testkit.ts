/** Channels of a node that is alone, in real time: for tests of the endpoints. */
import { nodeId } from "../../../core/ids.ts";
import { SILENT } from "../../../core/silent-logger.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { NodeClock } from "../../../io/world/node-clock.ts";
import { changeChannels, NO_CHANNEL_MEMBERS } from "../../catalog/channels.ts";
import { DEFAULT_LIMITS } from "../../catalog/state.ts";
import { Channels } from "./channels.ts";
import type { ChannelsProcess } from "./context.ts";

/** Node 1, without peers. */
export const ONLY_PROCESS: Omit<ChannelsProcess, "change"> = {
  self: nodeId(1),
  incarnation: 7,
  others: () => [],
  voters: () => [nodeId(1)],
  leadership: () => ({ term: 1, leader: nodeId(1) }),
  wake: () => undefined,
  clusterVersion: () => PEER_VERSION,
  maxValueBytes: () => DEFAULT_LIMITS.maxValueBytes,
  isCutOff: () => false,
  send: () => false,
  decides: () => true,
  isUp: () => true,
  givesWay: () => false,
  roundTrip: () => 0,
  isDead: () => null,
};

/** `delay`: milliseconds until the system group has ordered a change; 0: at once. */
export function channelsAlone(delay = 0, limit = 10_000): Channels {
  const clock = new NodeClock();
  const random = { next: () => 0.5, bytes: (length: number) => new Uint8Array(length) };
  const channels = new Channels({ clock, random, logger: SILENT, joinTimeout: 5000, limit });
  let membership = NO_CHANNEL_MEMBERS;
  channels.start({
    ...ONLY_PROCESS,
    change(command, done) {
      const decide = (): void => {
        membership = changeChannels(membership, command);
        done();
        channels.follow(membership);
      };
      if (delay === 0) decide();
      else clock.setTimer(delay, decide);
    },
  });
  return channels;
}
