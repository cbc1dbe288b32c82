// Written by `npm run generate` from src/server/options/schema.ts. Do not edit.

/** Milliseconds, or a text such as `"5s"`. */
type Duration = number | `${number}${"ms" | "s" | "m" | "min" | "h" | "d"}`;

/** Bytes, or a text such as `"64MiB"`. */
type Size = number | `${number}${"" | " "}${"K" | "M" | "G" | "T"}${"iB" | "B"}`;

/** The options of `kvorum serve`. Addresses are texts: `host:port`, and `name=host:port` in `initial`. */
export interface NodeSettings {
  /**
   * The node's name, unique in its cluster. It belongs to the data directory: always start a directory under
   * the same name. Default: "n1".
   */
  readonly name?: string;
  /**
   * Directory for the log and the state; one running node per directory. A relative path starts from the
   * working directory.
   */
  readonly dataDir: string;
  /** The address on which all ports listen. Default: "127.0.0.1". */
  readonly host?: string;
  /**
   * The host name or address that clients and other nodes are told to connect to. Default: the value of host.
   */
  readonly advertiseHost?: string | null;
  /** Port for Redis clients and the typed client. Default: closed; 0 takes any free port. */
  readonly respPort?: number;
  /** Port for HTTP: the console, /health, /metrics and /v1. Default: closed; 0 takes any free port. */
  readonly httpPort?: number;
  /** Port for the other nodes. Default: any free port, which is enough for a cluster of one node. */
  readonly peerPort?: number;
  /**
   * Port for Redis Cluster clients: they are redirected to the node that leads a key. It has the limits of
   * respPort, counted separately. Default: null.
   */
  readonly clusterPort?: number | null;
  /**
   * Keyspace notifications for Redis clients, written as Redis' notify-keyspace-events. `kvorum settings` and
   * CONFIG SET override it for all nodes. Default: "".
   */
  readonly notifyKeyspaceEvents?: string;
  /**
   * The keyspace whose slots clusterPort reports; keys of other keyspaces are forwarded. Use the same value
   * on all nodes. Default: "default".
   */
  readonly clusterKeyspace?: string;
  /**
   * The master's name that Sentinel clients are configured with. Use the same value on all nodes. Default:
   * "mymaster".
   */
  readonly sentinelName?: string;
  /**
   * Tell Sentinel clients to leave a slow master. They may then repeat writes. Use the same value on all
   * nodes. Default: false.
   */
  readonly sentinelAvoidsSlowNodes?: boolean;
  /**
   * Failure domain of the node, such as a rack or a data centre. The replicas of a shard are placed in
   * different zones where possible, and clients read from their own. Default: null.
   */
  readonly zone?: string | null;
  /**
   * Region of the node, above its zone, such as a city. Keyspaces name regions to say where their data,
   * leaders and read replicas are. Default: null.
   */
  readonly region?: string | null;
  /**
   * Size of the node relative to the others: a node of weight 2 takes twice the replicas of a node of weight
   * 1. The placements `ring` and `rendezvous` follow weights only roughly, unless they have many shards.
   * Default: 1.
   */
  readonly weight?: number;
  /**
   * How the node connects. full: to every node. subset: to few, and to the others hop by hop. proxy: it holds
   * no data and passes requests on. See docs/operating/regions.md. Default: "full".
   */
  readonly mesh?: "full" | "subset" | "proxy";
  /**
   * Number of nodes on this machine. Each is a process with its own directory and ports; they share respPort.
   * See docs/operating/scaling.md. Default: 1.
   */
  readonly processes?: number;
  /**
   * With several processes: the distance between the ports of one process and those of the next. Use the same
   * value on all machines that found a cluster together. Default: 10.
   */
  readonly processPortStride?: number;
  /**
   * With several processes: the RESP port of the first process alone, next to the shared respPort. Default:
   * respPort + 4.
   */
  readonly processRespPort?: number | null;
  /**
   * The nodes that found a new cluster together, this one included; the same list on each. Once the data
   * directory belongs to a cluster, it only helps to find the other nodes. With neither initial nor join: a
   * new cluster of this node alone. Default: [].
   */
  readonly initial?: readonly string[];
  /**
   * Peer addresses of members of the cluster to join; one that answers is enough. Once the data directory
   * belongs to a cluster, they only help to find the other nodes. Default: [].
   */
  readonly join?: readonly string[];
  /**
   * The cluster that this node must belong to, as `kvorum status` shows it. The node then founds no cluster,
   * joins no other, and refuses another's data directory. A node that founded its cluster alone needs it
   * before others can join. Default: null.
   */
  readonly clusterId?: string | null;
  /**
   * Holds an upgrade to this node's version until `kvorum upgrade finish`, so that nodes can go back.
   * Default: false.
   */
  readonly holdUpgrade?: boolean;
  /**
   * Shards of the keyspace default in a new cluster. With more than one, commands and transactions over
   * several shards cost more, and a script takes only keys of one. Default: 1.
   */
  readonly defaultShards?: number | null;
  /**
   * Replicas of the keyspace default in a new cluster. Default: 3, a target that the cluster reaches as nodes
   * join.
   */
  readonly defaultReplicas?: number | null;
  /**
   * Allows running without TLS beyond loopback, or in a cluster of several nodes with users. Until users
   * exist, it also allows access from anywhere without a login. Whoever can reach a port can then read and
   * write everything. Default: false.
   */
  readonly insecure?: boolean;
  /**
   * Further host names accepted in the Host header of /v1, and of /metrics without a login, against DNS
   * rebinding. IP addresses, localhost, host and advertiseHost are always accepted. Default: [].
   */
  readonly allowedHosts?: readonly string[];
  /**
   * Origins whose web pages may read and write keyspaces from a browser (CORS). Administration is never
   * allowed. Default: [].
   */
  readonly corsOrigins?: readonly string[];
  /**
   * File with the password of the user admin, which is created if the cluster has no users. With this option
   * every request needs a login from the start. Default: null.
   */
  readonly adminPasswordFile?: string | null;
  readonly tls?: {
    /** Certificate of this node, in PEM. With it, all ports use TLS. Default: null. */
    readonly cert?: string | null;
    /** Its private key, in PEM. Default: null. */
    readonly key?: string | null;
    /** Certificate of the authority that issued the certificates of all nodes, in PEM. Default: null. */
    readonly ca?: string | null;
  };
  /**
   * Serves /metrics without a login. Otherwise a login is needed as soon as there are users. Default: false.
   */
  readonly openMetrics?: boolean;
  /**
   * Least severe level that is logged. Logs go to standard error: one JSON object per line, or plain text on
   * a terminal. Default: "info".
   */
  readonly logLevel?: "debug" | "info" | "warn" | "error" | "silent";
  readonly console?: {
    /**
     * The web console at httpPort. on: read-only until its user unlocks it. read-only: it cannot be unlocked.
     * off: it is not served. Default: "on".
     */
    readonly mode?: "on" | "read-only" | "off";
    /**
     * What the console calls this cluster, also before the login. Use the same value on all nodes. Default:
     * the start of the cluster's id.
     */
    readonly name?: string | null;
    /**
     * The colour of the console's top bar and dialogs, to tell production from other clusters. Default:
     * "gray".
     */
    readonly color?: "gray" | "blue" | "green" | "orange" | "red" | "purple";
  };
  readonly limits?: {
    /**
     * How long a request may take before it fails with `timeout` (indefinite) or `no-leader` (definite). Time
     * in line behind work that advances does not count. Default: 5000.
     */
    readonly requestTimeout?: Duration;
    /**
     * Memory of all processes of the node, by which caches and buffers that are not set are sized; 0: the
     * container's limit, if any. Default: 0.
     */
    readonly memoryBytes?: Size;
    /**
     * Simultaneous connections on the RESP port. Further ones get an error and are closed. The limit on file
     * descriptors may lower it. Default: 20000.
     */
    readonly maxConnections?: number;
    /** Requests in flight at this node. Further ones are refused with `overloaded`. Default: 100000. */
    readonly maxInFlight?: number;
    /** Unanswered commands of one client at which the node stops reading from it. Default: 10000. */
    readonly maxPipelinedCommands?: number;
    /**
     * Unanswered requests and unsent replies of one client at which the node stops reading from it. Default:
     * 33554432.
     */
    readonly maxPipelinedBytes?: Size;
    /** Largest command with all its arguments, and largest transaction queued by MULTI. Default: 67108864. */
    readonly maxCommandBytes?: Size;
    /** Unsent replies at which a client is disconnected. Default: 268435456. */
    readonly maxOutputBytes?: Size;
    /**
     * Unsent messages beyond which a subscriber to channels is disconnected by the next one. One that reads
     * in time does not get there. Default: 33554432.
     */
    readonly maxSubscriberBytes?: Size;
    /**
     * Buffers of all clients together. Beyond it, the client with the largest buffer is disconnected. Large
     * uploads and replies wait or are refused sooner. Default: 1073741824.
     */
    readonly maxBufferedBytes?: Size;
    /** Log that is not yet durable. Beyond it, writes are refused with `overloaded`. Default: 134217728. */
    readonly maxUnsyncedBytes?: Size;
    /**
     * Applied state that has not yet been written to the store. Beyond it, writes are refused with
     * `overloaded`. Default: 268435456.
     */
    readonly maxOverlayBytes?: Size;
    /**
     * Memory for each of two indexes that speed up writes: of keys (16–32 bytes each), and of value files.
     * Default: 268435456.
     */
    readonly recordIndexBytes?: Size;
    /**
     * Memory for records that were read or written lately, taken as it is needed. The default holds 1.3
     * million keys with values of 100 bytes. Default: 268435456.
     */
    readonly recordCacheBytes?: Size;
    /**
     * Shards of which a node may hold a replica. A keyspace that would exceed it is refused. `kvorum
     * settings` overrides it. Default: 2000.
     */
    readonly maxShards?: number;
    /**
     * Watched shards, counted once per watcher. Further ones are refused with `overloaded`. Default: 20000.
     */
    readonly maxWatches?: number;
    /**
     * Subscriptions to channels and patterns, of all clients of this node. Further ones are refused with
     * `overloaded`. Default: 250000.
     */
    readonly maxSubscriptions?: number;
    /** Memory for the latest changes of one shard, from which a watch can resume. Default: 4194304. */
    readonly watchHistoryBytes?: Size;
    /**
     * The same for all shards of the node together: with many shards, each remembers less. Keyspace
     * notifications that wait for their turn may take as much again. Default: 134217728.
     */
    readonly watchTotalBytes?: Size;
    /** Changes of one shard that are remembered at most. Default: 10000. */
    readonly watchHistoryChanges?: number;
    /** Idle time after which a Redis client is disconnected; 0: never. Default: 0. */
    readonly idleTimeout?: Duration;
  };
  readonly storage?: {
    /** Size of one segment file of the write-ahead log. Default: 16777216. */
    readonly logSegmentBytes?: Size;
    /** Size of the node's log at which the oldest segments are freed. Default: 268435456. */
    readonly logRetainBytes?: Size;
    /** Size of a shard's log at which entries that every replica has are compacted. Default: 4194304. */
    readonly compactAtBytes?: Size;
    /**
     * Size of a shard's log at which entries are compacted even if a replica still lacks them; it then gets a
     * snapshot. Meanwhile the log may grow up to four times as large, so that one snapshot is enough.
     * Default: 67108864.
     */
    readonly compactForcedAtBytes?: Size;
    /**
     * Age from which new writes displace the entries of a shorter log too, while all nodes are up. 0: only
     * size counts. Default: 0.
     */
    readonly compactAfter?: Duration;
    /** Part of a snapshot that is sent in one message. Default: 262144. */
    readonly snapshotChunkBytes?: Size;
    /** Larger values get uncompressed files; some strings, from 1/32 of it. Default: 65536. */
    readonly valueFileBytes?: Size;
  };
  readonly raft?: {
    /** Shortest time without a heartbeat after which a follower starts an election. Default: 300. */
    readonly electionTimeoutMin?: Duration;
    /** Longest such time; each election timeout is drawn at random between the two. Default: 600. */
    readonly electionTimeoutMax?: Duration;
    /** Interval between heartbeats of an idle leader. Default: 75. */
    readonly heartbeatInterval?: Duration;
    /**
     * Serve linearizable reads under a lease, which saves a round trip to a majority, also in primary, chain
     * and active keyspaces. Reads can then be stale if a clock runs slow or stops unnoticed. Default: false.
     */
    readonly lease?: boolean;
  };
  readonly placement?: {
    /**
     * Moves the leadership of a shard to the node that receives most of its requests; `kvorum explain` gives
     * the reason for each. Off: it stays with the preferred node. `kvorum settings` overrides it. Default:
     * true.
     */
    readonly leadersFollowWrites?: boolean;
    /**
     * Moves of replicas that a node takes part in at a time; repairs get as many again. 0: none begins, not
     * even for a repair or a removal. `kvorum settings` overrides it. Default: 4.
     */
    readonly movesPerNode?: number;
    /**
     * Bytes a second that a node sends as snapshots to new and lagging replicas, all together. Each copy of a
     * `gossip`, `quorum` or `paxos` shard gets this divided by `placement.movesPerNode`. `kvorum settings`
     * overrides it. Default: 33554432.
     */
    readonly snapshotRateBytes?: Size;
    /**
     * How long a node is down before its replicas are replaced on other nodes, if there are any; 0: never.
     * `kvorum settings` overrides it. Default: 300000.
     */
    readonly replaceAfter?: Duration;
  };
  readonly integrity?: {
    /**
     * A node with damaged data discards them once the other nodes have a complete copy, and fetches them
     * again. Off: it refuses to serve and leaves the directory untouched. Default: true.
     */
    readonly heal?: boolean;
    /**
     * Start from a copied data directory although the nodes that could confirm that it is the latest are
     * down. If it is not, acknowledged writes can be lost. Default: false.
     */
    readonly trustCopy?: boolean;
    /**
     * How often the replicas of a shard are compared in the background (without writes, every 24th time); 0:
     * only by `kvorum verify`. `kvorum settings` overrides it. Default: 3600000.
     */
    readonly compareEvery?: Duration;
    /**
     * Share of each node's event loop that background comparison may take. `kvorum settings` overrides it.
     * Default: 2.
     */
    readonly compareLoad?: number;
  };
  readonly quarantine?: {
    /**
     * A request that ends or stalls this process is refused by all nodes from then on. Off: this node reports
     * no request, and still refuses those that others have. Default: true.
     */
    readonly enabled?: boolean;
    /** Processor time after which a request that holds the event loop is quarantined. Default: 3000. */
    readonly stallAfter?: Duration;
    /**
     * Processor time after which such a request counts as endless, and the process kills itself to be
     * restarted; never before stallAfter. 0: it does not. Default: 0.
     */
    readonly endAfter?: Duration;
    /** How long a request that has harmed this node stays quarantined. Default: 3600000. */
    readonly releaseAfter?: Duration;
  };
  readonly etcd?: {
    /**
     * Client URLs of the etcd that stores keyspaces with replication etcd. Use the same etcd on all nodes.
     * See docs/guides/etcd.md. Default: [].
     */
    readonly endpoints?: readonly string[];
    /**
     * What all of Kvorum's keys in etcd begin with. Use the same value on all nodes, and another for each
     * cluster. Default: "/kvorum/".
     */
    readonly prefix?: string;
    /**
     * Certificate of the authority that issued etcd's certificates, in PEM. Without it, those that Node.js
     * trusts. Default: null.
     */
    readonly ca?: string | null;
    /** Client certificate for etcd, in PEM. Default: null. */
    readonly cert?: string | null;
    /** Private key of that certificate, in PEM. Default: null. */
    readonly key?: string | null;
    /** The user as whom the node logs in to etcd. Default: null. */
    readonly user?: string | null;
    /** File with that user's password. Default: null. */
    readonly passwordFile?: string | null;
    /** Time without an answer from etcd after which the other endpoints are tried. Default: 2000. */
    readonly timeout?: Duration;
  };
  readonly tracing?: {
    /**
     * Sends OpenTelemetry traces of sampled requests to a collector. The standard `OTEL_` variables apply
     * only while this is on. Default: false.
     */
    readonly enabled?: boolean;
    /**
     * The OTLP/HTTP address of the collector. Default: OTEL_EXPORTER_OTLP_ENDPOINT, else
     * http://localhost:4318.
     */
    readonly endpoint?: string | null;
    /**
     * One in so many requests is traced, unless its caller has decided by a `traceparent`. Default: as
     * OTEL_TRACES_SAMPLER says, else 1000.
     */
    readonly sampleOneIn?: number | null;
  };
  readonly kubernetes?: {
    /**
     * The API address of the StatefulSet in which `kvorum serve` runs. The node then finds its zone, joins
     * and leaves as that is scaled, and delays a stop while it is needed. See docs/reference/kubernetes.md.
     * Default: null.
     */
    readonly statefulSet?: string | null;
    /**
     * Directory with the files token and ca.crt of a service account that may get that StatefulSet. Default:
     * null.
     */
    readonly credentials?: string | null;
  };
  readonly membership?: {
    /**
     * Nodes probe each other (SWIM); `kvorum members` shows the result. Use the same value on all nodes: a
     * node that answers no probes is reported as dead. Default: true.
     */
    readonly enabled?: boolean;
    /** Interval at which each node probes one other node. Default: 1000. */
    readonly period?: Duration;
    /**
     * Time without an answer after which other nodes are asked to probe as well. Less than half of the
     * period. Default: 300.
     */
    readonly directTimeout?: Duration;
    /** Number of nodes that are asked to probe a node that did not answer. Default: 3. */
    readonly helpers?: number;
    /**
     * Shortest time, in periods, that a suspected node has to refute before it is declared dead. Default: 5.
     */
    readonly suspicionFactor?: number;
  };
}
