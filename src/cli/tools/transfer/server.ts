/** The two kinds of server that keys move between, and what each can hold. */
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import { isMerging, isMonotonic, promisesOf } from "../../../core/replication/replications.ts";
import { Failure } from "../../../core/reply.ts";
import { formatBytes } from "../../../core/text/quantities.ts";
import type { Address } from "../../../core/world.ts";
import { nearestDouble } from "../../../data/types/sorted-set/scores.ts";
import { hasExpiringFields, hasReleased, stringsOf } from "../../../data/types/value.ts";
import { formatAddress, parseAddress } from "../../../server/options/notation.ts";
import { CliError, EXIT, usage } from "../../shared/failure.ts";
import type { Environment } from "../../shared/input/environment.ts";
import { followTextFile } from "../../shared/input/text-file.ts";
import { whyUnreachable } from "../../shared/remote/endpoint-probe.ts";
import { loginFromFile, type Remote } from "../../shared/remote/login.ts";
import { connectResp, type RespConnection, type Words } from "../../shared/remote/resp-connection.ts";
import { loginOf } from "../../shared/remote/target.ts";
import { binaryOf, type Piece } from "./items.ts";
import { PipelineSender, passes, textOf } from "./link.ts";
import type { TransferReport } from "./report.ts";

export const REPLY_TIMEOUT_MS = 60_000;

export interface Server {
  readonly link: PipelineSender;
  /** The Redis version whose commands the server has: 602 for 6.2. */
  readonly version: number;
  /** Whether the fields of a hash may have expiries of their own. */
  readonly fieldsExpire: boolean;
  /** The same in every run. */
  readonly identity: string;
  /** A Redis has none. */
  readonly keyspaces: ReadonlyMap<string, KeyspaceInfo>;
  /** The keyspaces with closed keys, which SCAN may skip. */
  readonly restoring?: readonly string[];
  readonly db: number;
  /** The databases that may have keys, in ascending order. */
  readonly databases: readonly number[];
  /** For a cluster: an estimate, for showing progress. */
  countKeys?(keyspace: string): Promise<number | undefined>;
}

export interface RedisFlags {
  readonly db?: number;
  readonly redisPasswordFile?: string;
  readonly redisCa?: string;
  readonly redisCert?: string;
  readonly redisKey?: string;
}

const REDIS_URL = /^redis(s?):\/\/(?:[^@/]*@)?(\[[^\]@]+\]|[^:/@?#]+)(?::(\d+))?(?:\/(\d{1,9})?)?$/i;

/** The database that the address of a Redis names. */
export function databaseIn(url: string): number | undefined {
  const path = REDIS_URL.exec(url.trim())?.[4];
  return path === undefined ? undefined : Number(path);
}

function accessTo(url: string, encrypted: boolean, flags: RedisFlags, env: Environment): Remote {
  const { redisPasswordFile: file, redisCa: ca, redisCert: cert, redisKey: key } = flags;
  const named = loginOf({ text: url, source: "the address of Redis" });
  const user = named?.user ?? "default";
  const login =
    file === undefined
      ? { user, password: named?.password ?? env["REDISCLI_AUTH"] ?? "" }
      : loginFromFile(user, file);
  const [readCa, readCert, readKey] = [ca, cert, cert && (key ?? cert)].map((each) =>
    each === undefined ? undefined : followTextFile(each),
  );
  const identity = readCert && {
    get cert() {
      return readCert();
    },
    get key() {
      return readKey!();
    },
  };
  return {
    login: named === null && login.password === "" ? null : login,
    encrypted: encrypted || ca !== undefined || cert !== undefined,
    get ca() {
      return readCa?.() ?? null;
    },
    ...(identity && { identity }),
  };
}

async function logIn(address: Address, access: Remote, db: number): Promise<RespConnection> {
  const where = `Redis at ${formatAddress(address)}`;
  const { login } = access;
  const greeting: Words[] = [
    login === null ? ["PING"] : ["AUTH", binaryOf(login.user), binaryOf(login.password)],
  ];
  if (db !== 0) greeting.push(["SELECT", db]);
  const unreachable = (error: unknown): never => {
    throw new CliError(
      `${where} does not answer (${whyUnreachable(error)
        .replace("--ca", "--redis-ca")
        .replace(/, as only.*/, "")})`,
      "Check the address. For TLS write rediss://, with --redis-ca, --redis-cert and --redis-key as needed.",
      EXIT.unreachable,
    );
  };
  const connection = await connectResp(address, REPLY_TIMEOUT_MS, access).catch(unreachable);
  const refusal = (await connection.callAll(greeting).catch(unreachable)).find(
    (reply) => reply instanceof Failure,
  );
  if (refusal === undefined) return connection;
  connection.close();
  throw new CliError(
    // A server that lacks AUTH quotes its arguments.
    `${where} refuses the connection: ${refusal.message.replace(/, with args.*/, "")}`,
    "Check user and database in redis://user@host:port/0, and the password (--redis-password-file, REDISCLI_AUTH).",
    passes(refusal) ? EXIT.unreachable : EXIT.failed,
  );
}

export const infoField = (info: string, name: string): string =>
  new RegExp(`^${name}:(.*)`, "m").exec(info)?.[1] ?? "";

export async function openRedis(
  url: string,
  role: "source" | "target",
  flags: RedisFlags,
  env: Environment,
  report: TransferReport,
): Promise<Server> {
  const [, tls, host, port = "6379"] = REDIS_URL.exec(url.trim()) ?? [];
  const address = host === undefined ? null : parseAddress(`${host}:${port}`);
  if (address === null)
    throw usage(
      `the ${role} is not the address of a Redis`,
      "Write redis://[user[:password]@]host[:port][/database], or rediss:// for TLS. In a password, @ is %40 and / is %2F.",
    );
  const db = flags.db ?? 0;
  const access = accessTo(url, tls !== "", flags, env);
  const link = new PipelineSender(
    `Redis at ${formatAddress(address)}`,
    () => logIn(address, access, db),
    report,
  );
  await link.connect();
  const info = textOf(await link.call("INFO"));
  if (infoField(info, "cluster_enabled") === "1")
    throw new CliError(
      `${link.name} is a node of a Redis Cluster, which is not supported as a ${role}`,
      role === "source"
        ? "Import each master's RDB file (redis-cli --rdb)."
        : "Export to a single Redis, then use redis-cli --cluster import.",
    );
  if (infoField(info, "redis_mode") === "sentinel")
    throw new CliError(`${link.name} is a Sentinel`, "Name the master.");
  if (role === "source" && infoField(info, "master_link_status") === "down")
    throw new CliError(
      `${link.name} is a replica that is cut off from its master, so it may have old data or none`,
      "Name the master. If that is lost, run REPLICAOF NO ONE on the replica first.",
    );
  const [major = 0, minor = 0] = infoField(info, "redis_version").split(".").map(Number);
  if (major < 6)
    throw new CliError(`${link.name} is older than Redis 6`, "Upgrade it, or import its RDB file.");
  const databases = [...info.matchAll(/^db(\d+):keys=/gm)].map(([, at]) => Number(at));
  const version = 100 * major + minor;
  // Every Valkey calls itself Redis 7.2.
  const fieldsExpire = version >= 704 || parseInt(infoField(info, "valkey_version")) >= 9;
  return { link, version, fieldsExpire, identity: `${link.name}/${db}`, keyspaces: new Map(), db, databases };
}

export const keyspaceOf = ({ keyspaces }: Server, key: string): KeyspaceInfo | undefined =>
  keyspaces.get(key.slice(0, Math.max(0, key.indexOf(":")))) ?? keyspaces.get("default");

export function mergesAt(server: Server, key: string): boolean {
  const keyspace = keyspaceOf(server, key);
  return keyspace !== undefined && isMerging(keyspace.replication);
}

/** Null if the server can hold it. */
export function whyUnfit(server: Server, { key, value, expiresAt }: Piece): string | null {
  const keyspace = keyspaceOf(server, key);
  if (hasExpiringFields(value) && !server.fieldsExpire)
    return "fields that expire need Redis 7.4 or Valkey 9";
  if (keyspace === undefined)
    return value.type === "stream" && hasReleased(value) && server.version < 808
      ? "pending entries without an owner need Redis 8.8"
      : null;
  const { name, replication, limits, conflicts } = keyspace;
  const where = `the ${replication} keyspace ${name}`;
  if (key.length > limits.maxKeyBytes)
    return `${where} takes keys of up to ${formatBytes(limits.maxKeyBytes)}`;
  if (stringsOf(value).some(({ length }) => length > limits.maxValueBytes))
    return `${where} takes values of up to ${formatBytes(limits.maxValueBytes)}`;
  const { ordered, merges } = promisesOf(replication);
  if (ordered) return null;
  if (value.type === "string")
    return isMonotonic(conflicts) && nearestDouble(value.bytes) === undefined
      ? `${where} holds only numbers`
      : null;
  if (merges !== true || value.type === "list" || value.type === "stream")
    return `${where} holds no ${value.type}`;
  return expiresAt === null && !hasExpiringFields(value) ? null : `in ${where} only strings expire`;
}
