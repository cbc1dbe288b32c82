/** What the relay needs of its node. */
import { serversKeyOf } from "../../../api/objects/served.ts";
import type { Call } from "../../../api/types/call.ts";
import type { Bytes } from "../../../core/encoding/pieces.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { Clock, Logger, Random } from "../../../core/world.ts";
import type { DatabaseCall } from "../../../data/engine/database-call.ts";
import { commandNamed } from "../../../data/shard/command-table.ts";
import type { RoutingTable } from "../../catalog/routing-table.ts";
import type { PeerRoundTrips } from "../peers/round-trips.ts";

/** A part of `KvorumNode`, which offers the relay and so lies in a higher layer. */
interface LocalNode {
  execute(call: DatabaseCall, options: { readonly keyspace: string }, done: (reply: Reply) => void): void;
  groupOfKey(key: Uint8Array, database: number): GroupId | null;
  leaderOf(group: GroupId): NodeId | null;
  wall(): number;
  isCutOff(): boolean;
}

/** A part of `NodeContext`. */
interface RunningNode {
  readonly self: NodeId;
  readonly roundTrips: PeerRoundTrips;
  readonly logger: Logger;
  table(): RoutingTable;
  isUp(node: NodeId): boolean;
  send(to: NodeId, frame: Bytes): boolean;
}

export interface RelayContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly node: LocalNode;
  /** Null while the node starts or closes. */
  running(): RunningNode | null;
}

/** Runs a command on a key of a keyspace of objects, by default its directory. */
export function ask<R>(
  { node }: RelayContext,
  keyspace: string,
  { name, rest, decode }: Call<R>,
  done: (result: R | KvorumError) => void,
  key = serversKeyOf(keyspace),
): void {
  node.execute({ spec: commandNamed(name), args: [key, ...rest], database: 0 }, { keyspace }, (reply) =>
    done(
      reply instanceof Failure ? new KvorumError(reply.code ?? "wrong-type", reply.message) : decode(reply),
    ),
  );
}
