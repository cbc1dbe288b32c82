/** `kvorum keyspace`: create, list, describe, alter, promote, drop. */
import { EVICTION_POLICIES, type EvictionPolicy, evictionPolicyNamed } from "../../../core/keys/eviction.ts";
import {
  ACKS,
  CONFLICTS,
  ALL_REPLICATIONS,
  isExternal,
  promisesOf,
} from "../../../core/replication/replications.ts";
import { type Command, Option } from "commander";
import { type KeyspaceDeclaration, type KeyspaceInfo, PLACEMENTS } from "../../../api/keyspaces.ts";
import type { NodeInfo } from "../../../api/status.ts";
import { plural } from "../../../core/text/plural.ts";
import { ambiguity, formatBytes, formatDuration, parseBytes } from "../../../core/text/quantities.ts";
import { summaryOf } from "../../../node/catalog/keyspace.ts";
import { explainKeyspace } from "../../../node/report/explain.ts";
import { SYSTEM_KEYSPACE } from "../../../node/report/phrases.ts";
import type { AdminInput } from "../../../server/security/administer.ts";
import type { CliContext } from "../../shared/context.ts";
import { clusterView } from "../../shared/remote/cluster-status.ts";
import type { ShardView } from "../../../node/report/cluster-view.ts";
import { CliError, usage, oneOf } from "../../shared/failure.ts";
import {
  answerOption,
  frontEndChoice,
  type FrontEndFlags,
  ORDER_OPTION,
} from "../../shared/input/front-end-flags.ts";
import { administer, nodeUrls, reachNode, requestChange } from "../../shared/remote/http-client.ts";
import { addHelp, command, type ReportFlags, selector, URL_OPTION, type UrlFlag } from "../../shared/help.ts";
import type { Style } from "../../shared/text/style.ts";
import { right, table } from "../../shared/text/table.ts";
import { wrap } from "../../shared/text/wrap.ts";
import { rootsText, shardCountText } from "../../shared/text/shards.ts";
import { migrate } from "./migrate.ts";
import { reshardingWarnings } from "./resharding-warnings.ts";
import { promote } from "./promote.ts";
import { migrationText } from "../../shared/text/migration.ts";
import { addGossip, type GossipFlags, gossipOf } from "./gossip-flags.ts";
import { handOver, hiddenKeys } from "./handover.ts";
import { jsonText, okLine, warningLine } from "../../shared/text/output.ts";
import { defined } from "../../shared/input/defined.ts";
import { requireKeyspace } from "./names.ts";
import { durationOf } from "../../shared/input/duration-flag.ts";
import {
  addLocality,
  addLocalityRemoval,
  localityChange,
  type LocalityFlags,
  localityOf,
} from "./locality-flags.ts";
import { DRY_RUN_OPTION, showPlan } from "./dry-run.ts";
import { untilKeyspaceSettled, untilVotersSettled, warnOfShortfalls } from "./settling.ts";
import { placementLines } from "../../shared/text/plan.ts";
import { count } from "../../shared/input/count.ts";
import { databaseOfKeyspace, isDatabase } from "../../../core/keys/databases.ts";
import { withCluster } from "../backup/remote.ts";
import { failureOf } from "../backup/session.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";

interface LimitFlags extends UrlFlag {
  readonly maxValueBytes?: string;
  readonly maxKeyBytes?: string;
  readonly maxRangeBytes?: string;
  readonly maxRangeLoad?: string;
  readonly maxBytes?: string;
  readonly eviction?: string;
}

interface CreateFlags extends LimitFlags, FrontEndFlags, GossipFlags, LocalityFlags {
  readonly replication?: string;
  readonly replicas?: string;
  readonly n?: string;
  readonly r?: string;
  readonly w?: string;
  readonly strict?: true;
  readonly sloppy?: true;
  readonly conflicts?: string;
  readonly ack?: string;
  readonly minInSync?: string;
  readonly placement?: string;
  readonly shards?: string;
  readonly dryRun?: true;
}

interface AlterFlags extends CreateFlags {
  readonly wait: boolean;
  readonly timeout?: string;
  readonly cancel?: true;
}

export function defineKeyspace(keyspace: Command, context: CliContext): void {
  addHelp(keyspace, [
    ["kvorum keyspace create carts", "keys that start with carts: live in it"],
    ["kvorum keyspace create likes --replication gossip", "one that merges"],
    ["kvorum keyspace list", ""],
    ["kvorum keyspace alter carts --replicas 5 --shards 16", "while clients write"],
  ]);
  addCreate(keyspace, context);
  addLook(keyspace, context);
  addAlter(keyspace, context);
  addChange(keyspace, context);
  addPromote(keyspace, context);
}

const ACK_HELP = `primary: which replicas store a write before it is acknowledged: ${ACKS.join(", ")} (default: majority)`;

const RANGE_BYTES = [
  "--max-range-bytes <bytes>",
  "placement range: a larger range splits (default: 64MiB)",
] as const;
const MAX_BYTES = [
  "--max-bytes <bytes>",
  "size of all keys and values, such as 2GiB; 0 for no limit",
] as const;
const EVICTION = [
  "--eviction <policy>",
  "what happens at --max-bytes: noeviction (default), allkeys-lru or another policy of Redis",
] as const;
const RANGE_LOAD = [
  "--max-range-load <count>",
  "placement range: a range with more requests a second splits (default: 5000)",
] as const;

const addChoices = (to: Command): Command =>
  to
    .option("--r <count>", "quorum: replicas that a read asks (default: a majority)")
    .option(
      "--w <count>",
      "quorum: replicas that store a write before it is acknowledged (default: a majority)",
    )
    .option("--sloppy", "quorum: other nodes stand in for unreachable replicas; reads may miss those writes")
    .addOption(new Option("--strict", "quorum: only replicas count (default)").conflicts("sloppy"))
    .option("--ack <who>", ACK_HELP)
    .option(...answerOption("uniform"))
    .option(...ORDER_OPTION)
    .option(
      "--min-in-sync <count>",
      "primary, chain, active: with fewer replicas a shard refuses writes (default: majority; 1 with --ack primary)",
    );

function addCreate(keyspace: Command, context: CliContext): void {
  const create = command(keyspace, "create <name>")
    .description(
      "Create a keyspace. It contains all keys that start with NAME:, and takes over those that default has.",
    )
    .option(
      "--replication <protocol>",
      `how its shards are replicated: ${ALL_REPLICATIONS.join(", ")}`,
      "raft",
    )
    .option(
      "--replicas <count>",
      "copies of each shard; it has fewer until there are enough nodes (default: 3)",
    )
    .option("--n <count>", "the same");
  addGossip(addChoices(addLocality(create)))
    .option(
      "--conflicts <policy>",
      `gossip, quorum: what concurrent writes become: ${CONFLICTS.join(", ")} (default: latest)`,
    )
    .option(
      "--placement <rule>",
      `which nodes hold a shard: ${PLACEMENTS.join(", ")} (default: spread; ring and rendezvous move shards to nodes that join; range keeps keys in order)`,
    )
    .option(
      "--shards <count>",
      "parts that work independently, or auto for as many as help (default: 1, and auto for objects; 8 with gossip, quorum, paxos or another placement)",
    )
    .option("--max-value-bytes <bytes>", "largest value, such as 1048576 or 1MiB (default: 16MiB)")
    .option("--max-key-bytes <bytes>", "longest key, at most 64KiB (default: 64KiB)")
    .option(...MAX_BYTES)
    .option(...EVICTION)
    .option(...RANGE_BYTES)
    .option(...RANGE_LOAD)
    .option(...DRY_RUN_OPTION)
    .option(...URL_OPTION)
    .action(async (name: string, flags: CreateFlags) => {
      const limits = limitsOf(flags);
      const declared = { ...declarationOf(name, flags), ...localityOf(flags) };
      const reached = await reachNode(nodeUrls(flags.url, context.env));
      const { url } = reached;
      const spec = { ...declared, ...(!isEmpty(limits) && { limits }) };
      const request = { type: "keyspace-create", spec } as const;
      if (flags.dryRun === true) return showPlan(context, reached, request);
      await send(context, url, request);
      return warnOfShortfalls(context, url, name);
    });
  addHelp(create, [
    ["kvorum keyspace create carts", "3 replicas of one shard"],
    ["kvorum keyspace create big --replicas 5 --shards 32", ""],
    ["kvorum keyspace create orders --regions eu", "never leaves the region eu"],
    [
      "kvorum keyspace create carts --replication quorum --n 3 --r 2 --w 2",
      "writable while 2 nodes can be reached",
    ],
    ["kvorum keyspace create flags --replication paxos", "single keys that never wait for an election"],
    ["kvorum keyspace create likes --replication gossip", "writable on any node, whatever is cut off"],
    ["kvorum explain likes", "what it promises"],
    ["kvorum keyspace create tiny --max-value-bytes 4KiB", ""],
    ["redis-cli -p 7410 set carts:42 milk", "a key in it"],
  ]);
}

/** Contradictory settings are left for the cluster to reject, since it gives the reason. */
function declarationOf(name: string, flags: CreateFlags): KeyspaceDeclaration {
  if (flags.replicas !== undefined && flags.n !== undefined)
    throw usage("--n and --replicas say the same", "Give one of them.");
  const replicas = count("--replicas", flags.replicas) ?? count("--n", flags.n);
  const shards = flags.shards === "auto" ? "auto" : count("--shards", flags.shards);
  const quorum = defined({
    r: count("--r", flags.r),
    w: count("--w", flags.w),
    sloppy: flags.strict === true ? false : flags.sloppy,
  });
  const chosen = defined({
    replication: oneOf("--replication", ALL_REPLICATIONS, flags.replication),
    replicas,
    shards,
    quorum: Object.keys(quorum).length === 0 ? undefined : quorum,
    gossip: gossipOf(flags),
    conflicts: oneOf("--conflicts", CONFLICTS, flags.conflicts),
    placement: oneOf("--placement", PLACEMENTS, flags.placement),
    ack: oneOf("--ack", ACKS, flags.ack),
    minInSync: flags.minInSync === "majority" ? "majority" : count("--min-in-sync", flags.minInSync),
  });
  return { name, ...chosen, ...frontEndChoice(flags) };
}

function addLook(keyspace: Command, context: CliContext): void {
  const list = command(keyspace, "list")
    .description("List all keyspaces.")
    .option(...URL_OPTION)
    .option("--json", "print JSON")
    .action(async (flags: ReportFlags) => {
      const { status } = await reachCurrent(flags.url, context);
      if (flags.json === true) context.stdout.write(jsonText(status.keyspaces));
      else context.stdout.write(listText(status.keyspaces, context));
    });
  addHelp(list, [["kvorum keyspace list --json", ""]]);

  const describe = command(keyspace, "describe <name>")
    .description("Show a keyspace's replication, limits, shards and leaders.")
    .option(...URL_OPTION)
    .option("--json", "print JSON")
    .action(async (name: string, flags: ReportFlags) => {
      const urls = nodeUrls(flags.url, context.env);
      const { status } = await reachNode(urls, name);
      const found = requireKeyspace(name, status.keyspaces);
      if (flags.json === true) context.stdout.write(jsonText(found));
      else context.stdout.write(await describeText(found, status.nodes, urls, context));
    });
  addHelp(describe, [["kvorum keyspace describe default", ""]]);
}

function addAlter(keyspace: Command, context: CliContext): void {
  const alter = command(keyspace, "alter <name>")
    .description(
      "Change the replicas, shards, regions, limits or protocol of a keyspace while it serves. Existing values are not affected.",
    )
    .option("--replicas <count>", "copies of each shard; it has fewer until there are enough nodes")
    .option(
      "--shards <count>",
      "parts that work independently, or auto for as many as help; keys move between them",
    );
  addLocalityRemoval(addLocality(alter))
    .option(...DRY_RUN_OPTION)
    .option("--no-wait", "return once the change has begun")
    .option("--timeout <duration>", "fail unless replicas and keys have moved by then; they go on moving")
    .option("--replication <protocol>", "migrate to this protocol")
    .option("--cancel", "call off the migration that is under way");
  addGossip(addChoices(alter))
    .option("--max-value-bytes <bytes>", "largest value, such as 1048576 or 1MiB")
    .option("--max-key-bytes <bytes>", "longest key, at most 64KiB")
    .option(...MAX_BYTES)
    .option(...EVICTION)
    .option(...RANGE_BYTES)
    .option(...RANGE_LOAD)
    .option(...URL_OPTION)
    .action((name: string, flags: AlterFlags) => alterKeyspace(name, flags, context));
  addHelp(alter, [
    ["kvorum keyspace alter default --replicas 3", "waits until the copies are complete"],
    ["kvorum keyspace alter '(system)' --replicas 5", "the voters of the system group"],
    ["kvorum keyspace alter likes --replicas 5 --r 2 --w 4", "of a quorum keyspace"],
    ["kvorum keyspace alter carts --shards 16 --dry-run", "what would move"],
    ["kvorum keyspace alter carts --survives region --leader-region eu", ""],
    ["kvorum keyspace alter carts --max-value-bytes 1MiB", ""],
    ["kvorum keyspace alter pages --max-bytes 2GiB --eviction allkeys-lru", "a cache"],
    ["kvorum keyspace alter likes --gossip-mode both --fanout 3 --stop-rule coin:4", ""],
    ["kvorum keyspace alter carts --replication chain", "while clients write"],
    ["kvorum keyspace alter carts --min-in-sync 1", "go on with a single replica, and risk its disk"],
  ]);
}

async function alterKeyspace(name: string, flags: AlterFlags, context: CliContext): Promise<void> {
  const limits = limitsOf(flags);
  const timeoutMs = durationOf("--timeout", flags.timeout, 0) ?? Infinity;
  const {
    name: _name,
    replication,
    ack,
    minInSync,
    replicas,
    shards,
    gossip,
    ...others
  } = declarationOf(name, flags);
  const acks = defined({ ack, minInSync });
  const quorum = (replication === undefined && others.quorum) || undefined;
  const placement = { ...defined({ replicas, shards, quorum }), ...localityChange(flags) };
  if (replication === undefined && (others.quorum?.sloppy ?? others.answer ?? others.order) !== undefined)
    throw usage(
      "--sloppy, --strict, --answer and --order are chosen by a migration",
      "Give --replication too.",
    );
  const alters =
    !isEmpty(limits) ||
    gossip !== undefined ||
    !isEmpty(placement) ||
    (!isEmpty(acks) && replication === undefined);
  const changes = [alters, replication, flags.cancel].filter(Boolean).length;
  if (changes === 0)
    throw usage(
      "there is nothing to change",
      "Give --replicas, --shards, --replication or another option of `kvorum keyspace alter --help`.",
    );
  if (changes > 1)
    throw usage("--replication and --cancel do not go together with other changes", "Give one at a time.");
  if (!alters && (flags.dryRun ?? flags.timeout) !== undefined)
    throw usage("--dry-run and --timeout do not apply to a migration", "Leave them out.");
  const urls = nodeUrls(flags.url, context.env);
  if (replication !== undefined)
    return migrate(context, urls, name, { replication, ...acks, ...others }, flags.wait);
  const reached = await reachNode(urls, name);
  if (!alters) return send(context, reached.url, { type: "migration-cancel", name });
  const request = {
    type: "keyspace-alter",
    name,
    limits,
    ...acks,
    ...defined({ gossip }),
    ...placement,
  } as const;
  const before = reached.status.keyspaces.find((each) => each.name === name);
  let warnings = "";
  if (before !== undefined && shards !== undefined) {
    const statuses = (await clusterView(urls)).nodes.flatMap(({ status }) => status ?? []);
    warnings = reshardingWarnings(before, shards, statuses).map(warningLine).join("");
  }
  if (flags.dryRun === true) {
    await showPlan(context, reached, request);
    context.stderr.write(warnings);
    return;
  }
  const { detail, catalogVersion } = await requestChange(reached.url, request);
  context.stdout.write(okLine(context.style, detail));
  context.stderr.write(warnings);
  if (isEmpty(placement) || !flags.wait) return;
  await (name === SYSTEM_KEYSPACE
    ? untilVotersSettled(context, reached, { timeoutMs, catalogVersion })
    : untilKeyspaceSettled(context, reached, name, { timeoutMs, catalogVersion }, { shards, replicas }));
}

const isEmpty = (fields: object): boolean => Object.keys(fields).length === 0;

function addChange(keyspace: Command, context: CliContext): void {
  const spread = command(keyspace, "spread <name>")
    .description(
      "Spread the shards of a keyspace evenly over all present nodes while it serves, and wait until they have moved. " +
        "The cluster also does this by itself.",
    )
    .option(...DRY_RUN_OPTION)
    .option(...URL_OPTION)
    .action(async (name: string, flags: UrlFlag & { dryRun?: true }) => {
      const reached = await reachNode(nodeUrls(flags.url, context.env));
      const request = { type: "keyspace-spread", name } as const;
      if (flags.dryRun === true) return showPlan(context, reached, request);
      const { detail, catalogVersion } = await requestChange(reached.url, request);
      context.stdout.write(okLine(context.style, detail));
      return untilKeyspaceSettled(context, reached, name, { timeoutMs: Infinity, catalogVersion });
    });
  addHelp(spread, [["kvorum keyspace spread default", ""]]);

  const takeOver = command(keyspace, "take-over <name>")
    .description(
      "Move the keys that it hides in default into it (kvorum doctor names them). " +
        "Where both have a key, the keyspace keeps its own, and the other stays hidden.",
    )
    .option("--discard", "delete the hidden keys that the keyspace has too")
    .option(...URL_OPTION)
    .action(async (name: string, flags: UrlFlag & { discard?: true }) => {
      const { url } = await reachNode(nodeUrls(flags.url, context.env));
      await send(context, url, { type: "keyspace-take-over", name, discard: flags.discard === true });
      const left = await hiddenKeys(url, name);
      if (left > 0)
        throw new CliError(
          `${name} still hides ${plural(left, "key")} of default`,
          "`KVORUM HIDDEN *` lists them. To delete them, add --discard.",
        );
    });
  addHelp(takeOver, [["kvorum keyspace take-over carts", ""]]);

  const reopen = command(keyspace, "reopen <name>")
    .description("Give up an interrupted restore or deletion: clients may use the keys as they are.")
    .option(...URL_OPTION)
    .action(async (name: string, flags: UrlFlag) => {
      const { url, status } = await reachCurrent(flags.url, context);
      if (status.restoring?.includes(name) !== true)
        throw usage(
          `no restore or deletion has closed keys of ${name}`,
          "`kvorum doctor` names those that have.",
        );
      await withCluster([url], (cluster) => cluster.open([{ keyspace: name, prefix: "" }])).catch(
        (error: unknown) => {
          throw failureOf(error);
        },
      );
      const patterns = status.restoringPatterns?.filter(({ keyspace }) => keyspace === name) ?? [];
      const isDeletion = patterns.length > 0 && patterns.every((each) => each.isDeletion);
      const caveat = isDeletion ? "may hold partly deleted objects" : "may lack keys of its backup";
      context.stdout.write(okLine(context.style, `keyspace ${name} is open, and ${caveat}`));
      const others = status.restoring.filter((each) => each !== name);
      if (others.length > 0) context.stderr.write(`note: keys are still closed in ${others.join(", ")}\n`);
    });
  addHelp(reopen, [["kvorum keyspace reopen carts", ""]]);

  const drop = command(keyspace, "drop <name>")
    .description("Delete a keyspace with all its data, on every node. This cannot be undone.")
    .option("--yes", "really do it")
    .option(
      "--force",
      "also if other keyspaces may lose their parts of transactions that it has decided, or if etcd keeps its data",
    )
    .option(...URL_OPTION)
    .action(async (name: string, flags: UrlFlag & { yes?: true; force?: true }) => {
      const { url, status } = await reachNode(nodeUrls(flags.url, context.env), name);
      const found = requireKeyspace(name, status.keyspaces);
      if (flags.yes !== true) {
        throw usage(
          isExternal(found.replication)
            ? `this would delete all data of keyspace ${name} in ${found.replication}, for good`
            : `this would delete all data of keyspace ${name} (${plural(found.shards, "shard")} on ${plural(found.replicas, "node")}), for good`,
          "If that is meant, add --yes.",
        );
      }
      await send(context, url, { type: "keyspace-drop", name, ...(flags.force && { force: true }) });
    });
  addHelp(drop, [["kvorum keyspace drop carts --yes", ""]]);
}

function addPromote(keyspace: Command, context: CliContext): void {
  const promotion = command(keyspace, "promote <name>")
    .description(
      "Let shards that have lost the replicas with their latest writes go on from the best replica that is left. This may lose acknowledged writes.",
    )
    .addOption(selector("--shard <number>", "only this shard (default: all that need it)"))
    .option("--yes", "really do it")
    .option(...URL_OPTION)
    .action(async (name: string, flags: UrlFlag & { shard?: string; yes?: true }) => {
      const shard = flags.shard === "0" ? 0 : count("--shard", flags.shard);
      const urls = nodeUrls(flags.url, context.env);
      const { keyspaces } = (await reachNode(urls, name)).status;
      requireKeyspace(name, keyspaces);
      await promote(context, urls, name, shard, flags.yes === true);
    });
  addHelp(promotion, [
    ["kvorum keyspace promote carts", "say what may be lost"],
    ["kvorum keyspace promote carts --yes", ""],
  ]);
}

async function send(context: CliContext, url: string, request: AdminInput): Promise<void> {
  const receiver =
    request.type === "keyspace-create"
      ? request.spec.name
      : request.type === "keyspace-take-over"
        ? request.name
        : null;
  const detail = await (receiver === null
    ? administer(url, request)
    : handOver(context, url, receiver, request));
  context.stdout.write(okLine(context.style, detail));
}

function limitsOf(flags: LimitFlags): Partial<KeyspaceInfo["limits"]> {
  const maxRangeBytes = size("--max-range-bytes", flags.maxRangeBytes);
  const maxRangeLoad = count("--max-range-load", flags.maxRangeLoad);
  const maxValueBytes = size("--max-value-bytes", flags.maxValueBytes);
  const maxKeyBytes = size("--max-key-bytes", flags.maxKeyBytes);
  const maxBytes = flags.maxBytes === "0" ? 0 : size("--max-bytes", flags.maxBytes);
  const eviction = policyOf(flags.eviction);
  return defined({ maxValueBytes, maxKeyBytes, maxRangeBytes, maxRangeLoad, maxBytes, eviction });
}

function policyOf(text: string | undefined): EvictionPolicy | undefined {
  const policy = text === undefined ? undefined : evictionPolicyNamed(text);
  if (text === undefined || policy !== undefined) return policy;
  throw usage(`--eviction: "${text}" is not a policy`, `Choose one of ${EVICTION_POLICIES.join(", ")}.`);
}

function size(flag: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const value = parseBytes(text);
  if (value !== null && value > 0) return value;
  throw usage(
    `${flag}: ${ambiguity(text) ?? `"${text}" is not a size`}`,
    "Write a number of bytes, or one with KiB, MiB or GiB behind it.",
  );
}

function listText(keyspaces: readonly KeyspaceInfo[], context: CliContext): string {
  const columns = [
    "KEYSPACE",
    "REPLICATION",
    right("REPLICAS"),
    right("SHARDS"),
    right("MAX VALUE"),
    right("MAX KEY"),
  ];
  const rows = keyspaces.map((info) => [
    context.style.bold(info.name),
    info.replication,
    String(info.replicas),
    String(info.shards),
    formatBytes(info.limits.maxValueBytes),
    formatBytes(info.limits.maxKeyBytes),
  ]);
  return table(columns, rows, context.style);
}

async function describeText(
  info: KeyspaceInfo,
  nodes: readonly NodeInfo[],
  urls: readonly string[],
  context: CliContext,
): Promise<string> {
  const { style } = context;
  const view = await clusterView(urls);
  const promise = explainKeyspace(info, null);
  const facts = [
    [
      "keys",
      info.name === "default"
        ? "all that belong to no other keyspace"
        : isDatabase(info.name)
          ? `those of the Redis database ${databaseOfKeyspace(info.name)}`
          : `those that start with ${info.name}:`,
    ],
    ["replication", summaryOf(info)],
    ...(info.migration ? [["migration", migrationText(info, nodes)]] : []),
    ...placementLines(info, view.placement),
    ["writes", promise.acknowledged.text],
    ["reads", promise.reads.text],
    ["survives", promise.survives.text],
    ["shards", shardCountText(info)],
    [
      "limits",
      `values ${formatBytes(info.limits.maxValueBytes)}, keys ${formatBytes(info.limits.maxKeyBytes)}`,
    ],
    ...(promise.size ? [["size", promise.size.text]] : []),
  ];
  const lines = facts
    .map(([name, text]) => {
      const wrapped = wrap(text!, 85).join(`\n${" ".repeat(15)}`);
      return `  ${style.dim(name!.padEnd(12))} ${wrapped}\n`;
    })
    .join("");
  const shards = view.shards.filter((shard) => shard.keyspace === info.name && shard.group !== 0);
  if (isExternal(info.replication)) return `${style.bold(info.name)}\n${lines}`;
  if (!promisesOf(info.replication).ordered)
    return `${style.bold(info.name)}\n${lines}\n${leaderlessTable(shards, style)}`;
  const rows = shards.map((shard) => [
    shard.retired ? style.dim(`${shard.shard} retired`) : String(shard.shard),
    String(shard.group),
    shard.leader ?? style.red("none"),
    shard.replicas.map((replica) => replica.node).join(" "),
    shard.commitIndex === null ? "-" : String(shard.commitIndex),
  ]);
  const columns = [right("SHARD"), right("GROUP"), "LEADER", "REPLICAS", right("COMMIT")];
  return `${style.bold(info.name)}\n${lines}\n${table(columns, rows, style)}`;
}

function leaderlessTable(shards: readonly ShardView[], style: Style): string {
  const columns = [right("SHARD"), right("GROUP"), "REPLICAS", "ROOTS", "LAST EXCHANGE"];
  const rows = shards.map(({ shard, group, replicas, equal }) => [
    String(shard),
    String(group),
    replicas.map(({ node, role }) => (role === "holder" ? node : `${node} ${style.yellow(role)}`)).join("  "),
    equal === null ? "-" : rootsText(equal, style),
    replicas.map(({ exchanged }) => (exchanged === null ? "-" : formatDuration(exchanged))).join("  "),
  ]);
  // Only replicas that merge have roots and exchanges.
  const shown = shards.some(({ merging }) => merging) ? columns.length : -2;
  return table(
    columns.slice(0, shown),
    rows.map((row) => row.slice(0, shown)),
    style,
  );
}
