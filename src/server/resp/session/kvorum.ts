/** KVORUM: subcommands for features that Redis has no command for. */
import { WIRE_VERSION } from "../../../api/wire/messages.ts";
import type { NodeId } from "../../../core/ids.ts";
import { isDatabase } from "../../../core/keys/databases.ts";
import { hashSlot } from "../../../core/placement/hash-slot.ts";
import { shardOfKey } from "../../../core/placement/layout.ts";
import { ACKS, promisesOf } from "../../../core/replication/replications.ts";
import { Failure, MapReply, OK, type Reply } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { SYNTAX_ERROR } from "../../../data/engine/failures.ts";
import { commandNamed } from "../../../data/shard/command-table.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import { hiddenKeysAt } from "../../../node/moving/prefixes/hidden.ts";
import { shareOf, whyNoRoom } from "../../../node/catalog/planner/fit.ts";
import { explainLeaders } from "../../../node/report/explain-leader.ts";
import { NO_ACCESS } from "../../security/access.ts";
import { visibleChannels, visibleStatus } from "../../security/visible.ts";
import { NO_KEY } from "../../security/refusals.ts";
import { NO_SHARDS } from "../cluster/view.ts";
import type { Session } from "../session.ts";
import { container } from "../subcommands.ts";
import { Unconfirmed } from "../../security/unconfirmed.ts";
import { bulk, integer, mapReply, textOf, word } from "../values.ts";
import { askUsedBytes } from "./size-limit.ts";

export const KVORUM = container(
  { name: "kvorum", group: "kvorum", since: "0.1.0", summary: "Kvorum's own settings and reports" },
  {
    status: {
      arity: 2,
      help: ["STATUS", "Answers the status of this node and its cluster, as JSON."],
      run: ({ server, access }) =>
        bulk(JSON.stringify(visibleStatus(server.node.status(), access ?? NO_ACCESS), null, 2)),
    },
    consistency: {
      arity: -2,
      help: [
        "CONSISTENCY [LINEARIZABLE|SEQUENTIAL|STALE]",
        "Answers or set the consistency of this connection's reads. It does not affect writes and transactions.",
      ],
      run(session, args) {
        if (args.length === 0) return bulk(session.consistency);
        const wanted = textOf(args[0]!).toLowerCase();
        if (wanted !== "linearizable" && wanted !== "sequential" && wanted !== "stale") {
          return new Failure("ERR consistency is one of: linearizable, sequential, stale");
        }
        session.consistency = wanted;
        return OK;
      },
    },
    ack: {
      arity: -2,
      help: [
        "ACK [PRIMARY|MAJORITY|ALL|DEFAULT]",
        "Answers or set what this connection's writes wait for in keyspaces with a primary. DEFAULT: what the keyspace says.",
      ],
      run(session, args) {
        if (args.length === 0) return bulk(session.ack ?? "default");
        const wanted = textOf(args[0]!).toLowerCase();
        const ack = ACKS.find((choice) => choice === wanted);
        if (args.length > 1 || (ack === undefined && wanted !== "default"))
          return new Failure(`ERR ACK takes one of: ${ACKS.join(", ")}, default`);
        session.ack = ack ?? null;
        return OK;
      },
    },
    quorum: {
      arity: -2,
      help: [
        "QUORUM [DEFAULT | <r> <w>]",
        "Answers or set how many replicas this connection's reads and writes need in quorum keyspaces. DEFAULT: the keyspace's own values.",
      ],
      run: (session, args) => chooseQuorum(session, args),
    },
    cluster: {
      arity: -2,
      help: [
        "CLUSTER [ON [<keyspace>] | OFF]",
        "Answers or set whether this connection gets MOVED redirects for keys of the keyspace, and may use CLUSTER, as in Redis Cluster. Default: the keyspace of the port, else 'default'.",
      ],
      run: (session, args) => chooseCluster(session, args),
    },
    siblings: {
      arity: -3,
      help: [
        "SIBLINGS <key> [<field>]",
        "Answers a token and the concurrent values of a key, latest first. For keyspaces created with conflicts: siblings.",
      ],
      spec: commandNamed(".siblings"),
    },
    resolve: {
      arity: -5,
      help: [
        "RESOLVE <key> <token> <value> [<field>]",
        "Replace the values that came with the token. Values written since remain beside the new one.",
      ],
      spec: commandNamed(".resolve"),
    },
    attach: {
      arity: 3,
      help: ["ATTACH <version>", "Switch this connection to the typed client's protocol."],
      run(session, args) {
        if (integer(args[0]) !== WIRE_VERSION)
          return new Failure(`ERR this node speaks version ${WIRE_VERSION} of the typed client's protocol`);
        if (session.replyMode !== "on") return new Failure("ERR ATTACH needs replies (CLIENT REPLY ON)");
        // An attached client would wait for its topology, and never hear why. After LOADING, running programs try again.
        const refusal = session.server.node.upgradePending ?? null;
        if (refusal !== null) return new Failure(`LOADING ${refusal.message}`);
        session.attach();
        return OK;
      },
    },
    channels: {
      arity: 2,
      help: ["CHANNELS", "Answers the state of publish/subscribe at this node, as JSON."],
      run: ({ server, access }) =>
        bulk(JSON.stringify(visibleChannels(server.node.channels.describe(), access ?? NO_ACCESS), null, 2)),
    },
    explain: {
      arity: 3,
      help: [
        "EXPLAIN <key>",
        "Answers a key's keyspace, shard, group, replicas and leader, and why that node leads.",
      ],
      start: (session, args, done) => explain(session, args[0]!, done),
    },
    size: {
      arity: 3,
      help: [
        "SIZE <keyspace>",
        "Answers the bytes that count against the keyspace's size limit, or nil if unknown.",
      ],
      start: (session, [name], done) => askUsedBytes(session, textOf(name!), done),
    },
    room: {
      arity: 4,
      help: [
        "ROOM <keyspace> <bytes>",
        "Answers why the disks cannot spare so many bytes for a bulk load, or nil. With 0: whether it may go on.",
      ],
      start(session, [name, bytes], done) {
        const count = integer(bytes!);
        return count === undefined ? done(SYNTAX_ERROR) : askRoom(session, textOf(name!), count, done);
      },
    },
    hsnapshot: {
      arity: -3,
      help: [
        "HSNAPSHOT <key> [<token> [<field>]]",
        "Answers a token for a hash as it is now. With a field, answers a page from there. The token alone releases it.",
      ],
      start({ server: { node, shared }, access, database }, args, reply) {
        const keyspace = node.keyspaceOfKey(args[0]!, 0);
        if (keyspace === null) reply(NO_SHARDS);
        else if (access?.in(keyspace, "read") !== true) reply(NO_KEY);
        else if (database !== 0) reply(new Failure("ERR only database 0 has snapshots"));
        else void shared.hashSnapshots.answer(args).then(reply);
      },
    },
    hidden: {
      arity: 3,
      help: [
        "HIDDEN <pattern>",
        "Answers for each keyspace how many keys it hides in 'default'. Earlier versions left such keys.",
      ],
      start({ server, access }, [pattern], done) {
        if (access?.in(DEFAULT_KEYSPACE, "read") !== true) return done(new MapReply([]));
        return hiddenKeysAt(server.node, {}, pattern!, (found) =>
          done(
            found instanceof Failure
              ? found
              : new MapReply(found.map(({ keyspace, keys }) => [bulk(keyspace), keys])),
          ),
        );
      },
    },
  },
);

function chooseQuorum(session: Session, args: Args): Reply {
  if (args.length === 0)
    return session.quorum === null ? bulk("default") : [session.quorum.r, session.quorum.w];
  if (args.length === 1 && word(args[0]) === "DEFAULT") {
    session.quorum = null;
    return OK;
  }
  const [r, w] = args.map(integer);
  const sizes = session.server.node
    .keyspaces()
    .map(({ replication, replicas }) => (replication === "quorum" ? replicas : 0));
  const most = Math.max(0, ...sizes);
  if (most === 0) return new Failure("ERR there is no quorum keyspace: create one with --replication quorum");
  const fits = (count: number | undefined): count is number =>
    count !== undefined && count >= 1 && count <= most;
  if (args.length !== 2 || !fits(r) || !fits(w))
    return new Failure(`ERR QUORUM takes DEFAULT, or R and W from 1 to ${most}`);
  session.quorum = { r, w };
  return OK;
}

function chooseCluster(session: Session, args: Args): Reply {
  const { endpoint, node } = session.server;
  const [mode, name] = [word(args[0]), args[1]];
  if (args.length === 0) return session.cluster === null ? bulk("off") : [bulk("on"), bulk(session.cluster)];
  if (mode === "OFF" && args.length === 1) {
    session.cluster = null;
    return OK;
  }
  if (mode !== "ON" || args.length > 2) return SYNTAX_ERROR;
  if (session.database !== 0) return new Failure("ERR cluster mode has only database 0");
  const chosen = name === undefined ? (endpoint.keyspace ?? "default") : textOf(name);
  const unknown = new Failure(`ERR there is no keyspace '${chosen}'`);
  if (isDatabase(chosen)) return unknown;
  if (!node.keyspaces().some((keyspace) => keyspace.name === chosen)) return new Unconfirmed(unknown, chosen);
  session.cluster = chosen;
  return OK;
}

/** Asks the leader, which may take a second. */
function explain({ server, access, database }: Session, key: Uint8Array, done: (reply: Reply) => void): void {
  const owner = server.node.keyspaceOfKey(key, database);
  const keyspace = server.node.keyspaces().find(({ name }) => name === owner);
  if (keyspace === undefined) {
    done(NO_SHARDS);
    return;
  }
  if (access?.sees(keyspace.name) !== true) {
    done(NO_KEY);
    return;
  }
  const slot = hashSlot(key);
  const number = shardOfKey(keyspace, key);
  const shard = keyspace.shardList.find(({ shard }) => shard === number);
  if (shard === undefined) {
    done(new Failure(`CLUSTERDOWN shard ${number} of '${keyspace.name}' is not placed yet`));
    return;
  }
  const { nodes } = server.node.status();
  const nameOf = (id: NodeId): string => nodes.find((node) => node.id === id)?.name ?? `node ${id}`;
  const where = {
    keyspace: bulk(keyspace.name),
    replication: bulk(keyspace.replication),
    slot,
    shard: number,
    group: shard.group,
    replicas: shard.replicas.map((id) => bulk(nameOf(id))),
  };
  if (!promisesOf(keyspace.replication).leader) {
    done(mapReply({ ...where, leader: null }));
    return;
  }
  server.node.leaderships([shard.group], (leaderships) => {
    const [found] = explainLeaders({ ...keyspace, shardList: [shard] }, leaderships, nameOf);
    const { leader, text } = found!;
    done(mapReply({ ...where, leader: leader === null ? null : bulk(leader), why: bulk(text) }));
  });
}

/** `KVORUM ROOM`, by which an import asks whether its keys fit. */
function askRoom(
  { server, access }: Session,
  name: string,
  bytes: number,
  done: (reply: Reply) => void,
): void {
  const { node } = server;
  const room = node.backup?.room;
  const keyspace = node.keyspaces().find((each) => each.name === name);
  if (room === undefined || keyspace === undefined || access?.in(name, "write") !== true) return done(null);
  const answer = (reason: string | null): void => done(reason === null ? null : bulk(reason));
  const shards = keyspace.shardList.filter(({ retired }) => retired !== true);
  if (bytes <= 0)
    return answer(
      room.whyNotNow(
        name,
        shards.map(({ group }) => group),
      ),
    );
  const holders = node.nodes().filter(({ id }) => shareOf(shards, id) > 0);
  return room.measure(
    holders.map(({ id }) => id),
    [],
    (disks) =>
      answer(
        whyNoRoom(
          holders.map(({ id, name: title }) => ({
            node: title,
            spare: disks.get(id)?.spare ?? Infinity,
            bytes: bytes * shareOf(shards, id),
          })),
        ),
      ),
  );
}
