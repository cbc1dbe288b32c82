/** Every option of a node: name, meaning, unit, default and accepted values, in the order of `--help`. */
import { z } from "zod";
import { MESHES } from "../../core/replication/mesh.ts";
import { LOG_LEVELS } from "../diagnostics/log-levels.ts";
import { CONSOLE_COLORS, CONSOLE_MODES, DEFAULT_CONSOLE } from "./console.ts";
import { canonicalFlags } from "./notification-flags.ts";
import { raft, placement, integrity, quarantine, membership } from "./fault-tolerance.ts";
import { etcd, kubernetes, tracing } from "./integrations.ts";
import {
  info,
  number,
  trimmed,
  lowerCase,
  list,
  members,
  address,
  namedAddress,
  port,
  count,
  optionalCount,
  toggle,
  filePath,
  file,
  host,
  identifier,
  origin,
} from "./kinds.ts";
import { limits, storage } from "./resources.ts";

export const schema = z.strictObject({
  name: identifier.default("n1").register(info, {
    description:
      "The node's name, unique in its cluster. It belongs to the data directory: always start a directory under the same name.",
    expects: "1 to 63 letters, digits, dots, dashes or underscores, starting with a letter or digit",
    placeholder: "name",
  }),
  dataDir: filePath.default("kvorum-data").register(info, {
    description:
      "Directory for the log and the state; one running node per directory. A relative path starts from the working directory.",
    expects: "a path",
    placeholder: "path",
  }),
  host: host.default("127.0.0.1").register(info, {
    description: "The address on which all ports listen.",
    expects: "an IP address or a host name, without a port",
    placeholder: "host",
  }),
  advertiseHost: host.nullable().default(null).register(info, {
    description: "The host name or address that clients and other nodes are told to connect to.",
    fallback: "the value of host",
    expects: "an IP address or a host name, without a port",
    placeholder: "host",
  }),
  respPort: port(7410, "Port for Redis clients and the typed client."),
  httpPort: port(7411, "Port for HTTP: the console, /health, /metrics and /v1."),
  peerPort: port(7412, "Port for the other nodes."),
  clusterPort: z.preprocess(number, z.int().min(0).max(65_535).nullable()).default(null).register(info, {
    description:
      "Port for Redis Cluster clients: they are redirected to the node that leads a key. It has the limits of respPort, counted separately.",
    expects: "a port number from 0 to 65535 (0: any free port)",
    placeholder: "port",
  }),
  notifyKeyspaceEvents: z
    .string()
    .refine((flags) => canonicalFlags(flags) !== null)
    .default("")
    .register(info, {
      description:
        "Keyspace notifications for Redis clients, written as Redis' notify-keyspace-events. `kvorum settings` and CONFIG SET override it for all nodes.",
      expects: "flags such as KEA, or empty for none",
      placeholder: "flags",
    }),
  clusterKeyspace: identifier.default("default").register(info, {
    description:
      "The keyspace whose slots clusterPort reports; keys of other keyspaces are forwarded. Use the same value on all nodes.",
    expects: "the name of a keyspace",
    placeholder: "keyspace",
  }),
  sentinelName: identifier.default("mymaster").register(info, {
    description:
      "The master's name that Sentinel clients are configured with. Use the same value on all nodes.",
    expects: "a name",
    placeholder: "name",
  }),
  sentinelAvoidsSlowNodes: toggle(
    false,
    "Tell Sentinel clients to leave a slow master. They may then repeat writes. Use the same value on all nodes.",
  ),
  zone: identifier.nullable().default(null).register(info, {
    description:
      "Failure domain of the node, such as a rack or a data centre. The replicas of a shard are placed in different zones where possible, and clients read from their own.",
    expects: "1 to 63 letters, digits, dots, dashes or underscores, starting with a letter or digit",
    placeholder: "zone",
  }),
  region: identifier.nullable().default(null).register(info, {
    description:
      "Region of the node, above its zone, such as a city. Keyspaces name regions to say where their data, leaders and read replicas are.",
    expects: "1 to 63 letters, digits, dots, dashes or underscores, starting with a letter or digit",
    placeholder: "region",
  }),
  weight: count(
    1,
    1,
    1000,
    "shares",
    "Size of the node relative to the others: a node of weight 2 takes twice the replicas of a node of weight 1. " +
      "The placements `ring` and `rendezvous` follow weights only roughly, unless they have many shards.",
  ),
  mesh: z
    .enum(MESHES)
    .default("full")
    .register(info, {
      description:
        "How the node connects. full: to every node. subset: to few, and to the others hop by hop. proxy: it holds no data and passes requests on. See docs/operating/regions.md.",
      expects: `one of ${MESHES.join(", ")}`,
      placeholder: "mesh",
    }),
  processes: count(
    1,
    1,
    256,
    "processes",
    "Number of nodes on this machine. Each is a process with its own directory and ports; they share respPort. See docs/operating/scaling.md.",
  ),
  processPortStride: count(
    10,
    1,
    10_000,
    "ports",
    "With several processes: the distance between the ports of one process and those of the next. Use the same value on all machines that found a cluster together.",
  ),
  processRespPort: z.preprocess(number, z.int().min(0).max(65_535).nullable()).default(null).register(info, {
    description:
      "With several processes: the RESP port of the first process alone, next to the shared respPort.",
    fallback: "respPort + 4",
    expects: "a port number from 0 to 65535 (0: any free port)",
    placeholder: "port",
  }),
  initial: z
    .preprocess(members, z.array(namedAddress))
    .default([])
    .register(info, {
      description:
        "The nodes that found a new cluster together, this one included; the same list on each. Once the data directory " +
        "belongs to a cluster, it only helps to find the other nodes. With neither initial nor join: a new cluster of this node alone.",
      expects: "a list of NAME=HOST:PEER-PORT",
      placeholder: "name=host:port,...",
    }),
  join: z.preprocess(list, z.array(address)).default([]).register(info, {
    description:
      "Peer addresses of members of the cluster to join; one that answers is enough. Once the data directory belongs to a cluster, they only help to find the other nodes.",
    expects: "a list of HOST:PEER-PORT",
    placeholder: "host:port,...",
  }),
  clusterId: z
    .string()
    .regex(/^[0-9a-f]{8,32}$/)
    .nullable()
    .default(null)
    .register(info, {
      description:
        "The cluster that this node must belong to, as `kvorum status` shows it. The node then founds no cluster, joins no other, and refuses another's data directory. A node that founded its cluster alone needs it before others can join.",
      expects: "the first 8 to 32 hexadecimal digits of a cluster's id, as a string",
      placeholder: "id",
    }),
  holdUpgrade: toggle(
    false,
    "Holds an upgrade to this node's version until `kvorum upgrade finish`, so that nodes can go back.",
  ),
  defaultShards: optionalCount(
    1,
    1_024,
    "shards",
    "Shards of the keyspace default in a new cluster. With more than one, commands and transactions over several shards cost more, and a script takes only keys of one.",
    "1",
  ),
  defaultReplicas: optionalCount(
    1,
    16,
    "replicas",
    "Replicas of the keyspace default in a new cluster.",
    "3, a target that the cluster reaches as nodes join",
  ),
  insecure: toggle(
    false,
    "Allows running without TLS beyond loopback, or in a cluster of several nodes with users. Until users exist, it also allows access from anywhere without a login. Whoever can reach a port can then read and write everything.",
  ),
  allowedHosts: z
    .preprocess(list, z.array(host))
    .default([])
    .register(info, {
      description:
        "Further host names accepted in the Host header of /v1, and of /metrics without a login, against DNS rebinding. IP addresses, localhost, host and " +
        "advertiseHost are always accepted.",
      expects: "a list of host names, without ports",
      placeholder: "host,...",
    }),
  corsOrigins: z.preprocess(list, z.array(origin)).default([]).register(info, {
    description:
      "Origins whose web pages may read and write keyspaces from a browser (CORS). Administration is never allowed.",
    expects: "a list of origins such as https://app.example, without a path",
    placeholder: "origin,...",
  }),
  adminPasswordFile: file(
    "File with the password of the user admin, which is created if the cluster has no users. With this option every request needs a login from the start.",
  ),
  tls: z.strictObject({
    cert: file("Certificate of this node, in PEM. With it, all ports use TLS."),
    key: file("Its private key, in PEM."),
    ca: file("Certificate of the authority that issued the certificates of all nodes, in PEM."),
  }),
  openMetrics: toggle(
    false,
    "Serves /metrics without a login. Otherwise a login is needed as soon as there are users.",
  ),
  logLevel: z
    .preprocess(lowerCase, z.enum(LOG_LEVELS))
    .default("info")
    .register(info, {
      description:
        "Least severe level that is logged. Logs go to standard error: one JSON object per line, or plain text on a terminal.",
      expects: LOG_LEVELS.join(", "),
      placeholder: "level",
    }),
  console: z.strictObject({
    mode: z
      .preprocess(lowerCase, z.enum(CONSOLE_MODES))
      .default(DEFAULT_CONSOLE.mode)
      .register(info, {
        description:
          "The web console at httpPort. on: read-only until its user unlocks it. read-only: it cannot be unlocked. off: it is not served.",
        expects: `one of ${CONSOLE_MODES.join(", ")}`,
        placeholder: "mode",
      }),
    name: z.preprocess(trimmed, z.string().min(1).max(63).nullable()).default(null).register(info, {
      description:
        "What the console calls this cluster, also before the login. Use the same value on all nodes.",
      fallback: "the start of the cluster's id",
      expects: "1 to 63 characters",
      placeholder: "name",
    }),
    color: z
      .preprocess(lowerCase, z.enum(CONSOLE_COLORS))
      .default(DEFAULT_CONSOLE.color)
      .register(info, {
        description:
          "The colour of the console's top bar and dialogs, to tell production from other clusters.",
        expects: `one of ${CONSOLE_COLORS.join(", ")}`,
        placeholder: "color",
      }),
  }),
  limits,
  storage,
  raft,
  placement,
  integrity,
  quarantine,
  etcd,
  tracing,
  kubernetes,
  membership,
});

/** A node's complete, validated configuration. */
export type ServerOptions = z.infer<typeof schema>;

/** A contradiction between options: which of them, what is wrong, what to do. */
export interface Contradiction {
  readonly options: readonly string[];
  readonly problem: string;
  readonly advice: string;
}
