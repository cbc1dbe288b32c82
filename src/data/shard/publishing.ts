/** The internal commands by which a transaction publishes in the order of its shard's log. */
import { SINCE } from "../../core/versions.ts";
import type { CommandSpec } from "../engine/contract.ts";
import { noKeys, readCommand, writeCommand } from "../engine/define.ts";

const cost = { work: "constant", written: "nothing", reply: "small" } as const;

export const publishingCommands: readonly CommandSpec[] = [
  /**
   * `.publish key channel message` answers the message's number. The key only selects the shard. It is a write, so that
   * a prepared transaction repeats it at its commit.
   */
  writeCommand({
    id: 994,
    name: ".publish",
    cost,
    arity: 4,
    frees: true,
    housekeeping: true,
    peerVersion: SINCE.sequencedChannels,
    run: (_records, [, channel, message], { shard }) => shard.publish([[channel!, message!]]),
  }),
  /** The number of the shard's last message. Like any read without keys, it waits for prepared transactions. */
  readCommand({
    id: 995,
    name: ".published",
    cost,
    arity: 1,
    keys: noKeys,
    peerVersion: SINCE.sequencedChannels,
    run: (_records, _args, { shard }) => shard.publications.last.number,
  }),
];
