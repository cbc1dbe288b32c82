/**
 * Every option of a node, in one schema: its name, what it means, its unit, its default and what it accepts. Flags,
 * environment variables, the YAML file, `--explain-config` and docs/CONFIGURATION.md are all derived from this table.
 *
 * Values may come as text (flags, environment) or typed (YAML); each option accepts both.
 */
import { isIP } from "node:net";
import { z } from "zod";
import { MESHES } from "../core/mesh.ts";
import type { Address } from "../core/world.ts";
import {
  DEFAULT_INTEGRITY,
  DEFAULT_MEMBERSHIP,
  DEFAULT_NODE_LIMITS,
  DEFAULT_PLACEMENT,
  DEFAULT_TIMINGS,
} from "../node/options.ts";
import { CONSOLE_COLORS, CONSOLE_MODES, DEFAULT_CONSOLE } from "./http/console/settings.ts";
import { etcdContradictions } from "./etcd-options.ts";
import { LOG_LEVELS } from "./log-levels.ts";
import {
  ambiguity,
  isLoopback,
  parseAddress,
  parseBoolean,
  parseBytes,
  parseDuration,
  parseNumber,
  parsePath,
} from "./notation.ts";
import { planProblems } from "./processes/plan.ts";
import { canonicalFlags } from "./resp/notifications/flags.ts";
import { DEFAULT_OPTIONS as DEFAULT_RESP_OPTIONS } from "./resp/options.ts";
import { DEFAULT_QUARANTINE } from "../node/quarantine/black-box.ts";

export { formatAddress } from "./notation.ts";

/** A founding member: a node's name and where its peers reach it. */
export interface NamedAddress extends Address {
  readonly name: string;
}

/** What the table knows of an option besides its schema. */
export interface OptionInfo {
  readonly description: string;
  /** How an accepted value looks, in words: completes the sentence "expected …". */
  readonly expects: string;
  readonly unit?: string;
  /** What the default is, in words, where it follows from other options. */
  readonly fallback?: string;
  /** Placeholder in `--help`; options without one are switches. */
  readonly placeholder?: string;
}

const info = z.registry<OptionInfo>();

const NAME_PATTERN = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

const KIB = 1_024;
const MIB = 1_048_576;

/** What is text becomes a value; what cannot be read stays as it is, for the schema to refuse. */
const read =
  <T>(parse: (text: string) => T | null) =>
  (value: unknown): unknown =>
    typeof value === "string" ? (parse(value) ?? value) : value;

const millis = read((text) => parseDuration(text));
const size = read(parseBytes);
const number = read(parseNumber);
const boolean = read(parseBoolean);
const trimmed = read((text) => text.trim());
const lowerCase = read((text) => text.trim().toLowerCase());

/** Text is a list separated by commas, semicolons or white space; flags that are given several times arrive as a list of such texts. */
function list(value: unknown): unknown {
  if (typeof value === "string") return split(value);
  if (Array.isArray(value) && value.every((item) => typeof item === "string")) return value.flatMap(split);
  return value;
}

function split(text: string): string[] {
  return text
    .replace(/\s*=\s*/g, "=")
    .split(/[,;\s]+/)
    .filter((item) => item !== "");
}

/** In YAML the founding members may also be a map of name to address. */
function members(value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return list(value);
  return Object.entries(value).map(([name, address]) => `${name}=${String(address)}`);
}

const address = z.string().transform((text, context): Address => {
  const parsed = parseAddress(text);
  if (parsed !== null) return parsed;
  context.addIssue({ code: "custom", message: `"${text}" is not HOST:PORT${withBrackets(text)}` });
  return z.NEVER;
});

/** The last part of an IPv6 address looks like a port. */
const withBrackets = (text: string): string =>
  /:[^=[\]]*:/.test(text) && !text.includes("://") ? " (an IPv6 address goes in brackets: [::1]:7412)" : "";

const namedAddress = z.string().transform((text, context): NamedAddress => {
  const equals = text.indexOf("=");
  const name = text.slice(0, Math.max(equals, 0)).trim();
  const parsed = parseAddress(text.slice(equals + 1));
  if (NAME_PATTERN.test(name) && parsed !== null) return { name, ...parsed };
  context.addIssue({ code: "custom", message: `"${text}" is not NAME=HOST:PORT${withBrackets(text)}` });
  return z.NEVER;
});

const port = (fallback: number, description: string) =>
  z.preprocess(number, z.int().min(0).max(65_535)).default(fallback).register(info, {
    description,
    expects: "a port number from 0 to 65535 (0: any free port)",
    placeholder: "port",
  });

const duration = (fallback: number, min: number, max: number, description: string) =>
  z
    .preprocess(millis, z.number().min(min).max(max))
    .default(fallback)
    .register(info, {
      description,
      expects: `a duration from ${min} to ${max} ms, such as 750, 750ms or 5s`,
      unit: "ms",
      placeholder: "ms",
    });

const count = (fallback: number, min: number, max: number, unit: string, description: string) =>
  z
    .preprocess(number, z.int().min(min).max(max))
    .default(fallback)
    .register(info, {
      description,
      expects: `a whole number from ${min} to ${max}`,
      unit,
      placeholder: "count",
    });

const optionalCount = (min: number, max: number, unit: string, description: string, fallback: string) =>
  z
    .preprocess(number, z.int().min(min).max(max).nullable())
    .default(null)
    .register(info, {
      description,
      expects: `a whole number from ${min} to ${max}`,
      unit,
      placeholder: "count",
      fallback,
    });

const byteCount = (fallback: number, min: number, description: string) =>
  z
    .preprocess(size, z.int().min(min))
    .default(fallback)
    .register(info, {
      description,
      expects: `a size of at least ${min} bytes, such as 1048576 or 1MiB`,
      unit: "bytes",
      placeholder: "bytes",
    });

const toggle = (fallback: boolean, description: string) =>
  z
    .preprocess(boolean, z.boolean())
    .default(fallback)
    .register(info, { description, expects: "true or false" });

const filePath = z.string().transform((text, context): string => {
  const read = parsePath(text);
  if ("path" in read && read.path !== "") return read.path;
  context.addIssue({ code: "custom", message: "problem" in read ? read.problem : "it is empty" });
  return z.NEVER;
});

const file = (description: string) =>
  filePath.nullable().default(null).register(info, {
    description,
    expects: "a path",
    placeholder: "file",
  });

const hostName = z.string().transform((text, context): string => {
  const found = text
    .trim()
    .toLowerCase()
    .replace(/^\[(.+)\]$/, "$1");
  if (isIP(found) === 6 || /^[a-z0-9._-]{1,253}$/.test(found)) return found;
  context.addIssue({ code: "custom", message: `"${text}" is not a host` });
  return z.NEVER;
});

/** YAML takes `[::1]` for a list. */
const host = z.preprocess(
  (value) => (Array.isArray(value) && value.length === 1 && isIP(String(value[0])) === 6 ? value[0] : value),
  hostName,
);

const identifier = z.preprocess(trimmed, z.string().regex(NAME_PATTERN));

/** As a browser sends it: scheme, host and a port that is not the scheme's own, nothing else. */
const origin = z.string().transform((text, context): string => {
  if (/^https?:\/\//i.test(text) && URL.canParse(text)) {
    const { origin, href } = new URL(text);
    if (href === `${origin}/`) return origin;
  }
  const problem = text === "*" ? "any web page could then write here" : "not an origin";
  context.addIssue({ code: "custom", message: `"${text}": ${problem}` });
  return z.NEVER;
});

/** The text is not repeated: it may hold a password. */
const endpoint = z.string().transform((text, context): string => {
  const url = /^https?:\/\//i.test(text) && URL.canParse(text) ? new URL(text) : null;
  if (url !== null && url.href === `${url.origin}/`) return url.origin;
  context.addIssue({
    code: "custom",
    message: "an endpoint begins with http:// or https://, and has no path or login",
  });
  return z.NEVER;
});

const schema = z.strictObject({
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
        "Keyspace notifications for Redis clients of this node, written as Redis' notify-keyspace-events. Use the same value on all nodes. CONFIG SET changes it until the node restarts.",
      expects: "flags such as KEA, or empty for none",
      placeholder: "flags",
    }),
  clusterKeyspace: identifier.default("default").register(info, {
    description:
      "The keyspace whose slots clusterPort reports; keys of other keyspaces are forwarded. Use the same value on all nodes.",
    expects: "the name of a keyspace",
    placeholder: "keyspace",
  }),
  zone: identifier.nullable().default(null).register(info, {
    description:
      "Failure domain of the node, such as a rack or a data centre. The replicas of a shard are placed in different zones where possible, and clients read from their own.",
    expects: "1 to 63 letters, digits, dots, dashes or underscores, starting with a letter or digit",
    placeholder: "zone",
  }),
  mesh: z
    .enum(MESHES)
    .default("full")
    .register(info, {
      description:
        "How the node connects. full: to every node. subset: to few, and to the others hop by hop. proxy: it holds no data and passes requests on. See docs/MESH.md.",
      expects: `one of ${MESHES.join(", ")}`,
      placeholder: "mesh",
    }),
  processes: count(
    1,
    1,
    256,
    "processes",
    "Number of nodes on this machine. Each is a process with its own directory and ports; they share respPort. See docs/CORES.md.",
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
  defaultShards: optionalCount(
    1,
    1_024,
    "shards",
    "Shards of the keyspace default in a new cluster. With more than one, commands and transactions over several shards cost more, and a script takes only keys of one.",
    "1; with several processes, 4 for each founding process",
  ),
  defaultReplicas: optionalCount(
    1,
    16,
    "replicas",
    "Replicas of the keyspace default in a new cluster.",
    "3, or the number of nodes if there are fewer (of machines, with several processes)",
  ),
  insecure: toggle(
    false,
    "Allows listening beyond loopback without TLS and, until users exist, access without a login. Whoever can reach a port can then read and write everything.",
  ),
  allowedHosts: z
    .preprocess(list, z.array(host))
    .default([])
    .register(info, {
      description:
        "Further host names accepted in the Host header of /v1, against DNS rebinding. IP addresses, localhost, host and " +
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
  limits: z.strictObject({
    requestTimeout: duration(
      5_000,
      10,
      3_600_000,
      "How long a request may take before it fails with `timeout` (indefinite) or `no-leader` (definite).",
    ),
    maxConnections: count(
      DEFAULT_RESP_OPTIONS.maxConnections,
      1,
      1_000_000,
      "connections",
      "Simultaneous connections on the RESP port. Further ones get an error and are closed.",
    ),
    maxInFlight: count(
      DEFAULT_NODE_LIMITS.maxInFlight,
      1,
      10_000_000,
      "requests",
      "Requests in flight at this node. Further ones are refused with `overloaded`.",
    ),
    maxPipelinedCommands: count(
      DEFAULT_RESP_OPTIONS.maxPipelinedCommands,
      1,
      1_000_000,
      "commands",
      "Unanswered commands of one client at which the node stops reading from it.",
    ),
    maxPipelinedBytes: byteCount(
      DEFAULT_RESP_OPTIONS.maxPipelinedBytes,
      64 * KIB,
      "Unanswered requests and unsent replies of one client at which the node stops reading from it.",
    ),
    maxCommandBytes: byteCount(
      DEFAULT_RESP_OPTIONS.maxCommandBytes,
      64 * KIB,
      "Largest command with all its arguments, and largest transaction queued by MULTI.",
    ),
    maxOutputBytes: byteCount(
      DEFAULT_RESP_OPTIONS.maxOutputBytes,
      64 * KIB,
      "Unsent replies at which a client is disconnected.",
    ),
    maxSubscriberBytes: byteCount(
      DEFAULT_RESP_OPTIONS.maxSubscriberBytes,
      64 * KIB,
      "Unsent messages at which a subscriber to channels is disconnected.",
    ),
    maxBufferedBytes: byteCount(
      DEFAULT_RESP_OPTIONS.maxBufferedBytes,
      1 * MIB,
      "Buffers of all clients together. Beyond it, the client with the largest buffer is disconnected.",
    ),
    maxUnsyncedBytes: byteCount(
      DEFAULT_NODE_LIMITS.maxUnsyncedBytes,
      1 * MIB,
      "Log that is not yet durable. Beyond it, writes are refused with `overloaded`.",
    ),
    maxOverlayBytes: byteCount(
      DEFAULT_NODE_LIMITS.maxOverlayBytes,
      1 * MIB,
      "Applied state that has not yet been written to the store. Beyond it, writes are refused with `overloaded`.",
    ),
    recordIndexBytes: byteCount(
      DEFAULT_NODE_LIMITS.recordIndexBytes,
      0,
      "Memory for the index of records, which saves overwrites a look-up in the store; 16 to 32 bytes per key.",
    ),
    maxShards: count(
      DEFAULT_NODE_LIMITS.maxShards,
      1,
      100_000,
      "shards",
      "Shards of which a node may hold a replica. A keyspace that would exceed it is refused. Use the same value on all nodes.",
    ),
    maxWatches: count(
      DEFAULT_NODE_LIMITS.maxWatches,
      1,
      1_000_000,
      "watches",
      "Watched shards, counted once per watcher. Further ones are refused with `overloaded`.",
    ),
    maxSubscriptions: count(
      DEFAULT_NODE_LIMITS.maxSubscriptions,
      1,
      10_000_000,
      "subscriptions",
      "Subscriptions to channels and patterns, of all clients of this node. Further ones are refused with `overloaded`.",
    ),
    watchHistoryBytes: byteCount(
      DEFAULT_NODE_LIMITS.watchHistoryBytes,
      4 * KIB,
      "Memory for the latest changes of one shard, from which a watch can resume.",
    ),
    watchTotalBytes: byteCount(
      DEFAULT_NODE_LIMITS.watchTotalBytes,
      1 * MIB,
      "The same for all shards of the node together: with many shards, each remembers less.",
    ),
    watchHistoryChanges: count(
      DEFAULT_NODE_LIMITS.watchHistoryChanges,
      1,
      10_000_000,
      "changes",
      "Changes of one shard that are remembered at most.",
    ),
    idleTimeout: duration(
      DEFAULT_RESP_OPTIONS.idleTimeout,
      0,
      86_400_000,
      "Idle time after which a Redis client is disconnected; 0: never.",
    ),
  }),
  storage: z.strictObject({
    logSegmentBytes: byteCount(
      DEFAULT_NODE_LIMITS.logSegmentBytes,
      1 * MIB,
      "Size of one segment file of the write-ahead log.",
    ),
    logRetainBytes: byteCount(
      DEFAULT_NODE_LIMITS.logRetainBytes,
      4 * MIB,
      "Size of the node's log at which the oldest segments are freed.",
    ),
    compactAtBytes: byteCount(
      DEFAULT_NODE_LIMITS.compactAtBytes,
      64 * KIB,
      "Size of a shard's log at which entries that every replica has are compacted.",
    ),
    compactForcedAtBytes: byteCount(
      DEFAULT_NODE_LIMITS.compactForcedAtBytes,
      64 * KIB,
      "Size of a shard's log at which entries are compacted even if a replica still lacks them; it then gets a snapshot.",
    ),
    snapshotChunkBytes: byteCount(
      DEFAULT_NODE_LIMITS.snapshotChunkBytes,
      4 * KIB,
      "Part of a snapshot that is sent in one message.",
    ),
    valueFileBytes: byteCount(
      DEFAULT_NODE_LIMITS.valueFileBytes,
      4 * KIB,
      "Size from which on a value is stored in a file of its own.",
    ),
  }),
  raft: z.strictObject({
    electionTimeoutMin: duration(
      DEFAULT_TIMINGS.electionTimeoutMin,
      20,
      60_000,
      "Shortest time without a heartbeat after which a follower starts an election.",
    ),
    electionTimeoutMax: duration(
      DEFAULT_TIMINGS.electionTimeoutMax,
      20,
      120_000,
      "Longest such time; each election timeout is drawn at random between the two.",
    ),
    heartbeatInterval: duration(
      DEFAULT_TIMINGS.heartbeatInterval,
      5,
      30_000,
      "Interval between heartbeats of an idle leader.",
    ),
    lease: toggle(
      DEFAULT_TIMINGS.lease,
      "Leaders serve linearizable reads under a lease instead of asking a majority each time. Assumes that clock rates differ by at most 10% and that no machine is suspended.",
    ),
  }),
  placement: z.strictObject({
    leadersFollowWrites: toggle(
      DEFAULT_PLACEMENT.leadersFollowWrites,
      "Moves the leadership of a shard to the node that receives most of its requests; `kvorum explain` gives the reason for each. Off: it stays with the preferred node.",
    ),
  }),
  integrity: z.strictObject({
    heal: toggle(
      DEFAULT_INTEGRITY.heal,
      "A node with damaged data discards them once the other nodes have a complete copy, and fetches them again. Off: it refuses to serve and leaves the directory untouched.",
    ),
    compareEvery: duration(
      DEFAULT_INTEGRITY.compareEvery,
      0,
      2_592_000_000,
      "How often the replicas of a shard are compared in the background, if it was written to; 0: only by `kvorum verify`.",
    ),
    compareLoad: count(
      DEFAULT_INTEGRITY.compareLoad,
      1,
      100,
      "percent",
      "Share of each node's event loop that background comparison may take.",
    ),
  }),
  quarantine: z.strictObject({
    enabled: toggle(
      DEFAULT_QUARANTINE.enabled,
      "A request that ends or stalls this process is refused by all nodes from then on. Off: this node accuses no request, and still refuses those that others have.",
    ),
    stallAfter: duration(
      DEFAULT_QUARANTINE.stallAfter,
      500,
      3_600_000,
      "Processor time after which a request that holds the event loop is quarantined.",
    ),
    endAfter: duration(
      DEFAULT_QUARANTINE.endAfter,
      0,
      3_600_000,
      "Processor time after which such a request counts as endless, and the process kills itself to be restarted; never before stallAfter. 0: it does not.",
    ),
    releaseAfter: duration(
      DEFAULT_QUARANTINE.releaseAfter,
      1000,
      2_592_000_000,
      "How long a request that has harmed this node stays quarantined.",
    ),
  }),
  etcd: z.strictObject({
    endpoints: z.preprocess(list, z.array(endpoint)).default([]).register(info, {
      description:
        "Client URLs of the etcd that stores keyspaces with replication etcd. Use the same etcd on all nodes. See docs/ETCD.md.",
      expects: "a list of URLs such as https://etcd1.example:2379",
      placeholder: "url,...",
    }),
    prefix: z
      .string()
      .regex(/^[!-~]{0,255}\/$/)
      .default("/kvorum/")
      .register(info, {
        description:
          "What all of Kvorum's keys in etcd begin with. Use the same value on all nodes, and another for each cluster.",
        expects: "up to 256 ASCII characters without spaces, the last one a slash",
        placeholder: "prefix",
      }),
    ca: file(
      "Certificate of the authority that issued etcd's certificates, in PEM. Without it, those that Node.js trusts.",
    ),
    cert: file("Client certificate for etcd, in PEM."),
    key: file("Private key of that certificate, in PEM."),
    user: z.string().min(1).nullable().default(null).register(info, {
      description: "The user as whom the node logs in to etcd.",
      expects: "a name",
      placeholder: "name",
    }),
    passwordFile: file("File with that user's password."),
    timeout: duration(
      2000,
      100,
      600_000,
      "Time without an answer from etcd after which the other endpoints are tried.",
    ),
  }),
  tracing: z.strictObject({
    enabled: toggle(
      false,
      "Sends OpenTelemetry traces of sampled requests to a collector. The standard `OTEL_` variables apply only while this is on.",
    ),
    endpoint: z
      .preprocess(trimmed, z.url({ protocol: /^https?$/ }).nullable())
      .default(null)
      .register(info, {
        description: "The OTLP/HTTP address of the collector.",
        expects: "a URL such as http://localhost:4318",
        placeholder: "url",
        fallback: "OTEL_EXPORTER_OTLP_ENDPOINT, else http://localhost:4318",
      }),
    sampleOneIn: optionalCount(
      1,
      1_000_000_000,
      "requests",
      "One in so many requests is traced, unless its caller has decided by a `traceparent`.",
      "as OTEL_TRACES_SAMPLER says, else 1000",
    ),
  }),
  membership: z.strictObject({
    enabled: toggle(
      DEFAULT_MEMBERSHIP.enabled,
      "Nodes probe each other (SWIM); `kvorum members` shows the result. Use the same value on all nodes: a node that answers no probes is reported as dead.",
    ),
    period: duration(
      DEFAULT_MEMBERSHIP.period,
      50,
      600_000,
      "Interval at which each node probes one other node.",
    ),
    directTimeout: duration(
      DEFAULT_MEMBERSHIP.directTimeout,
      10,
      299_000,
      "Time without an answer after which other nodes are asked to probe as well. Less than half of the period.",
    ),
    helpers: count(
      DEFAULT_MEMBERSHIP.helpers,
      0,
      16,
      "nodes",
      "Number of nodes that are asked to probe a node that did not answer.",
    ),
    suspicionFactor: count(
      DEFAULT_MEMBERSHIP.suspicionFactor,
      1,
      1_000,
      "periods",
      "Shortest time, in periods, that a suspected node has to refute before it is declared dead.",
    ),
  }),
});

/** Everything a node has to be told, validated. */
export type ServerOptions = z.infer<typeof schema>;

/** One option of the table. */
export interface OptionLeaf {
  /** Names from the outside in: `["limits", "maxConnections"]`. */
  readonly path: readonly string[];
  readonly info: OptionInfo;
  readonly fallback: unknown;
  /** The validated value, or what is wrong with it. */
  parse(
    value: unknown,
  ): { readonly ok: true; readonly value: unknown } | { readonly ok: false; readonly problem: string };
}

/** The whole table, flat, in its order. */
export const OPTION_LEAVES: readonly OptionLeaf[] = leavesOf(schema.shape, []);

function leavesOf(shape: Readonly<Record<string, z.ZodType>>, path: readonly string[]): OptionLeaf[] {
  return Object.entries(shape).flatMap(([name, leaf]) => {
    if (leaf instanceof z.ZodObject)
      return leavesOf(leaf.shape as Record<string, z.ZodType>, [...path, name]);
    const about = info.get(leaf);
    if (about === undefined) throw new Error(`the option ${[...path, name].join(".")} has no description`);
    const parse: OptionLeaf["parse"] = (value) => {
      // `undefined` would be taken for "not given" and become the default.
      const result = value === undefined ? leaf.safeParse(Symbol("undefined")) : leaf.safeParse(value);
      if (typeof value === "string" && value.includes("\ufffd"))
        return { ok: false, problem: `${show(value)} has letters that are not UTF-8` };
      if (result.success) return { ok: true, value: result.data };
      const custom = result.error.issues.find((issue) => issue.code === "custom");
      const twofold = typeof value === "string" ? ambiguity(value) : null;
      const problem = custom?.message ?? twofold ?? `${show(value)} is not valid`;
      return { ok: false, problem: `${problem}; expected ${about.expects}` };
    };
    return [{ path: [...path, name], info: about, fallback: leaf.parse(undefined), parse }];
  });
}

function show(value: unknown): string {
  return value === undefined ? "nothing" : JSON.stringify(value);
}

/** A contradiction between options: which of them, what is wrong, what to do. */
export interface Contradiction {
  readonly options: readonly string[];
  readonly problem: string;
  readonly advice: string;
}

/** What no single option can know. Empty when the options fit together. */
export function contradictions(options: ServerOptions): readonly Contradiction[] {
  const found: Contradiction[] = [];
  const { host: listen, advertiseHost, raft } = options;

  const { cert, key, ca } = options.tls;
  const missing = Object.entries({ cert, key, ca }).filter(([, value]) => value === null);
  if (missing.length > 0 && missing.length < 3) {
    found.push({
      options: ["tls.cert", "tls.key", "tls.ca"],
      problem: `TLS needs three files, and ${missing.map(([name]) => `tls.${name}`).join(" and ")} is missing`,
      advice:
        "give all of tls.cert, tls.key and tls.ca; `kvorum certs dev` makes them for this machine, `kvorum certs issue` for several",
    });
  }
  if (!isLoopback(listen) && !options.insecure && missing.length === 3) {
    found.push({
      options: ["host", "insecure"],
      problem: `host "${listen}" can be reached from other machines, and without TLS anyone in between could read and write everything`,
      advice:
        "give tls.cert, tls.key and tls.ca (`kvorum certs issue` makes them for all nodes), or keep host on 127.0.0.1, or set insecure: true (--insecure) if the network itself is protected",
    });
  }
  if ((listen === "0.0.0.0" || listen === "::") && advertiseHost === null) {
    found.push({
      options: ["advertiseHost"],
      problem: `host "${listen}" means every interface, and nobody can connect to that`,
      advice: "say under which name or address others reach this node: advertiseHost (--advertise-host)",
    });
  }
  const { respPort, httpPort, peerPort, clusterPort } = options;
  const given = { respPort, httpPort, peerPort, ...(clusterPort === null ? {} : { clusterPort }) };
  const ports = Object.values(given).filter((value) => value !== 0);
  if (new Set(ports).size !== ports.length) {
    const named = Object.entries(given).map(([name, value]) => `${name} ${value}`);
    found.push({
      options: Object.keys(given),
      problem: `${named.slice(0, -1).join(", ")} and ${named.at(-1)} are not all different`,
      advice: "give each of them a different port",
    });
  }
  if (options.initial.length > 0 && options.join.length > 0) {
    found.push({
      options: ["initial", "join"],
      problem: "a node either founds a new cluster or joins an existing one",
      advice: "keep one of initial and join",
    });
  }
  found.push(...planProblems(options));
  found.push(...etcdContradictions(options));
  const names = options.initial.map((member) => member.name);
  if (new Set(names).size !== names.length) {
    found.push({
      options: ["initial"],
      problem: `initial names a node twice: ${names.join(", ")}`,
      advice: "name every founding node once",
    });
  }
  if (names.length > 0 && !names.includes(options.name)) {
    found.push({
      options: ["initial", "name"],
      problem: `initial lists ${names.join(", ")}, but not this node, ${options.name}`,
      advice: "add this node to initial, or correct its name, or use join to enter an existing cluster",
    });
  }
  if (raft.electionTimeoutMin > raft.electionTimeoutMax) {
    found.push({
      options: ["raft.electionTimeoutMin", "raft.electionTimeoutMax"],
      problem: `raft.electionTimeoutMin ${raft.electionTimeoutMin} ms is over raft.electionTimeoutMax ${raft.electionTimeoutMax} ms`,
      advice: "make the minimum smaller than the maximum",
    });
  }
  if (raft.heartbeatInterval * 2 > raft.electionTimeoutMin) {
    found.push({
      options: ["raft.heartbeatInterval", "raft.electionTimeoutMin"],
      problem: `raft.heartbeatInterval ${raft.heartbeatInterval} ms is over half of raft.electionTimeoutMin ${raft.electionTimeoutMin} ms: one late heartbeat would cost the leader its place`,
      advice: "lower raft.heartbeatInterval or raise raft.electionTimeoutMin",
    });
  }
  const { storage, limits: max, membership } = options;
  if (membership.directTimeout * 2 >= membership.period) {
    found.push({
      options: ["membership.directTimeout", "membership.period"],
      problem: `membership.directTimeout ${membership.directTimeout} ms is not below half of membership.period ${membership.period} ms: others would have no time to probe as well`,
      advice: "lower membership.directTimeout or raise membership.period",
    });
  }
  if (storage.compactForcedAtBytes < storage.compactAtBytes) {
    found.push({
      options: ["storage.compactAtBytes", "storage.compactForcedAtBytes"],
      problem: `storage.compactForcedAtBytes ${storage.compactForcedAtBytes} is below storage.compactAtBytes ${storage.compactAtBytes}`,
      advice: "forcing comes after asking: make it the larger one",
    });
  }
  if (storage.logRetainBytes < 2 * storage.logSegmentBytes) {
    found.push({
      options: ["storage.logRetainBytes", "storage.logSegmentBytes"],
      problem: `storage.logRetainBytes ${storage.logRetainBytes} does not hold two segments of ${storage.logSegmentBytes} bytes`,
      advice: "raise storage.logRetainBytes or lower storage.logSegmentBytes",
    });
  }
  if (max.maxPipelinedBytes > max.maxBufferedBytes) {
    found.push({
      options: ["limits.maxPipelinedBytes", "limits.maxBufferedBytes"],
      problem: `limits.maxPipelinedBytes ${max.maxPipelinedBytes} of one client is over limits.maxBufferedBytes ${max.maxBufferedBytes} of all together`,
      advice: "lower the first or raise the second",
    });
  }
  return found;
}

/** The nested options out of validated values, one for every leaf of the table. */
export function assembleOptions(values: ReadonlyMap<OptionLeaf, unknown>): ServerOptions {
  const root: Record<string, unknown> = {};
  for (const [leaf, value] of values) {
    const [first, second] = leaf.path;
    if (second === undefined) root[first!] = value;
    else root[first!] = { ...(root[first!] as Record<string, unknown> | undefined), [second]: value };
  }
  return root as ServerOptions;
}

/** The options with every default, and what a test or an embedding process wants to be different. */
export function defaultOptions(changes: Partial<ServerOptions> = {}): ServerOptions {
  const values = new Map(OPTION_LEAVES.map((leaf) => [leaf, leaf.fallback]));
  return { ...assembleOptions(values), ...changes };
}
