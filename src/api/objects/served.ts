/** The keys of served objects, and the summary that operators see (src/objects/served/SPEC.md). */
import { binaryBytes } from "../../core/bytes.ts";
import { type Call, call } from "../types/call.ts";
import { arrayOf, bytesOrNull } from "../types/replies.ts";
import { actualClaim, unmarked } from "./old-data/trigger-claims.ts";
import type { Backlog, StoredTable, StoredTables } from "./tables.ts";
import { laterFormat } from "./later-format.ts";

/** All keys here lack the prefix of their keyspace. An object is one hash, whose key begins with this. */
export const SERVED_PREFIX = "served/{";
/** The directory that places the objects. Its keys are their names. */
export const SERVERS_KEY = "servers";
/** A hash with `SECRET_FIELD`. Each server up to 1.4.0 leaves a field there too, which nothing reads. */
export const PULSES_KEY = "pulses";
/** Seeds the random numbers of served methods. No server has such a name. */
export const SECRET_FIELD = "secret";
/** A hash with a JSON array for each server: the names of its callable methods, its release and its signatures. */
export const METHODS_KEY = "methods";
/** A hash of all releases, signatures and exposures that were published, also in a keyspace of replicated objects. */
export const SIGNATURES_KEY = "signatures";
/** A sorted set that tells the servers when to wake which object, and operators in which objects work waits. */
export const ALARMS_KEY = "alarms";
/** A sorted set of the sockets that are owed an `onClose`, scored by their servers. */
export const SOCKETS_KEY = "sockets";

/** A hash by which servers and nodes tell whether the lists of objects are complete (`lists.ts`). */
export const LISTS_KEY = "served/lists";

/** A member of `ALARMS_KEY`. `id` is that of the alarm. */
export const dueMember = (object: string, id: string): string => `${id}:${object}`;

/** Added to the scores of wakes. */
export const WAKE_OFFSET: number = 2 ** 50;

/** The parts of `ALARMS_KEY`: what each adds to its times. */
export const INDEX_OFFSETS = { alarm: 0, wake: WAKE_OFFSET, waiting: 2 ** 51 } as const;

/** The entries of `ALARMS_KEY` that an object needs. */
export const dueEntriesOf = (
  object: string,
  { alarm, wake, waiting }: { readonly alarm: Wake | null } & Pick<Progress, "wake" | "waiting">,
): { member: string; score: number }[] => [
  ...(alarm === null ? [] : [{ member: dueMember(object, alarm.id), score: alarm.at }]),
  ...(wake === undefined ? [] : [{ member: dueMember(object, wake.id), score: WAKE_OFFSET + wake.at }]),
  ...(waiting === undefined
    ? []
    : [{ member: dueMember(object, waiting.id), score: INDEX_OFFSETS.waiting + waiting.at }]),
];

export const servedKey = (name: string): string => `${SERVED_PREFIX}${name}}`;

/** Each user has idempotency keys of its own. Neither part has a NUL. */
export const keyOfUser = (user: string | null | undefined, idempotencyKey: string): string =>
  `${user ?? "default"}\0${idempotencyKey}`;

/** A string beside the object's hash. The encoding leaves no brace, so `servedName` tells the two apart. */
export const keptReplyKey = (name: string, idempotencyKey: string): string =>
  `${servedKey(name)}/${encodeURIComponent(idempotencyKey)}`;

/** The name of the object that has this key; null for any other key. */
export const servedName = (key: string): string | null =>
  key.startsWith(SERVED_PREFIX) && key.endsWith("}") ? key.slice(SERVED_PREFIX.length, -1) : null;

/** An expiring string that programs of release 0.3.0 have left. */
export const mailboxKey = (address: string): string => `mail/{${address}}`;

/** One of the ASCII keys above, as nodes know it. */
export const wholeKey = (keyspace: string, key: string): Uint8Array =>
  binaryBytes(keyspace === "default" ? key : `${keyspace}:${key}`);

export const serversKeyOf = (keyspace: string): Uint8Array => wholeKey(keyspace, SERVERS_KEY);

/** Ends the names of callers. Servers of 1.4.0 answer a caller without it in the form of 0.3.0. */
export const CALLER_SUFFIX = "_r";
/** Ends the names of servers from release 1.0.0 on. Nodes refuse any other server. */
export const SERVER_SUFFIX = "_w_s_r";

export const OUTDATED_SERVER =
  "This program serves objects with Kvorum 0.6.0 or earlier. Upgrade Kvorum in it to 1.4.0 or later.";

/** Tells a server of objects, of any release, from one in a program's own directory. */
export const isObjectServer = (name: string): boolean =>
  name.endsWith(SERVER_SUFFIX) || /\.v\d+\.\w{12}(_s)?(_r)?$/.test(name);

/** A server's name ends with the version of its class and a random part. */
export const versionOf = (server: string): number =>
  Number(/\.v(\d+)\.\w+$/.exec(unmarked(server))?.[1] ?? 0);

/** A server as people read it: the option `name` of `serve`, and enough of the random part to tell servers apart. */
export const serverLabel = (server: string): string =>
  unmarked(server).replace(/\.v\d+\.(\w{4})\w{8}(?:_[a-z])*$/, " ($1)");

/** An object has format 1 until it uses something that needs this one. */
export const SERVED_FORMAT = 2;
/** The format of an object that has had a trigger. */
export const TRIGGER_FORMAT = 3;
export const CLAIM_FIELD = "o";
export const PROGRESS_FIELD = "m";
/** Present while the hash has messages or channels, which have to outlast an erasure. */
export const KEPT_FIELD = "k";
/** These begin the fields of timers, of sent messages, of their refusals and channels, and of background work. */
export const TIMER_PREFIX = "t";
export const MESSAGE_PREFIX = "q";
export const REFUSAL_PREFIX = "x";
export const CHANNEL_PREFIX = "c";
export const WORK_PREFIX = "b";
/** The fields of a small object with few callers, the most common first. `.hload` answers in this order, so it is fixed. */
export const USUAL_FIELDS: readonly string[] = [
  "o",
  "m",
  "s0",
  "r0",
  "r1",
  "p0",
  "r2",
  "p1",
  "r3",
  "p2",
  "p3",
  "w",
];

/** Written by each new owner. */
export interface Claim {
  readonly format: number;
  /** The version of the class that the state belongs to. */
  readonly version: number;
  /** The directory's token. */
  readonly token: number;
  /** The server's name in the directory. */
  readonly server: string;
}

/** Written by each commit. */
export interface Progress {
  /** Calls, alarms and events of sockets that have run, including those that threw. */
  readonly calls: number;
  /** Bytes of the state. */
  readonly size: number;
  /** The highest stamp of a call whose reply was forgotten. */
  readonly horizon: number;
  readonly alarm: Alarm | null;
  /** No call has changed the object since it was created or erased. Its hash expires. */
  readonly isBlank: boolean;
  /** In the place of `isBlank`, while messages or rows keep the hash of such an object from expiring. */
  readonly isKept?: true | undefined;
  /** No named timer is due before, and waiting messages are taken up by then. */
  readonly wake?: Wake | undefined;
  /** The ids of its named timers, if they are few. Only a hint, by which a load avoids a scan of the hash. */
  readonly timers?: readonly string[] | undefined;
  /** Present while it has notes on waiting work, with the time of the oldest. */
  readonly waiting?: Wake | undefined;
  /** A timer that is past its time because its method takes long, and by when that run has to be committed. */
  readonly running?: { readonly timer: string; readonly server: string; readonly until: number } | undefined;
  readonly tables?: StoredTables | undefined;
  /** The last row that it has sent to each list. */
  readonly sentRows?: readonly SentRow[] | undefined;
}

/** The digest of a row, and the objects that have it in this table. An array, since each commit writes it. */
export type SentRow = readonly [keyspace: string, table: string, digest: string, objects: readonly string[]];

export interface Wake {
  /** Milliseconds since 1970. */
  readonly at: number;
  /** Unique to one setting. */
  readonly id: string;
}

export interface Alarm extends Wake {
  readonly failures: number;
  /** When the run that has failed was due. `at` is then the time of the next attempt. */
  readonly firstAt?: number | undefined;
}

export interface ServedSummary {
  /** An object that no call has changed, or that was erased, can have a hash for its replies and messages. */
  readonly exists: boolean;
  readonly version: number;
  /** Bytes of the state. */
  readonly size: number;
  readonly calls: number;
  /** When the alarm is due, in milliseconds since 1970. */
  readonly alarm: number | null;
  readonly waitingSince: number | null;
  /** The server that loaded it last. Only the directory knows whether that server still owns it. */
  readonly lastOwner: string;
  readonly tables: readonly StoredTable[];
  readonly backlog: readonly Backlog[];
  readonly token: number;
}

export interface RecentCall {
  readonly method: string;
  /** Milliseconds since 1970. */
  readonly at: number;
  /** Milliseconds that the method ran. */
  readonly duration: number;
  /** The id of the visitor. */
  readonly caller: string | null;
  /** The object that has sent the message or made the call, as KEYSPACE:NAME. */
  readonly sender: string | null;
  readonly error: string | null;
}

/** An owner's answer to a request `inspect`, as JSON. */
export interface Inspection {
  readonly server: string;
  /** The method that awaits. */
  readonly running: string | null;
  readonly waiting: number;
  /** Why none of them starts. */
  readonly waitsFor: string | null;
  readonly streams: number;
  readonly sockets: number;
  /** The next hundred. */
  readonly timers: readonly {
    readonly name: string;
    readonly method: string;
    readonly at: number;
    readonly failures: number;
  }[];
  /** The latest first. */
  readonly recentCalls: readonly RecentCall[];
}

const parse = (bytes: Uint8Array): unknown => JSON.parse(new TextDecoder().decode(bytes));

/** Throws `contradiction` for a format of a later release. */
export function claimOf(bytes: Uint8Array): Claim {
  const claim = actualClaim(parse(bytes) as Claim);
  if ([1, SERVED_FORMAT, TRIGGER_FORMAT].includes(claim.format)) return claim;
  throw laterFormat("object", claim.format, TRIGGER_FORMAT);
}

export const progressOf = (bytes: Uint8Array): Progress => parse(bytes) as Progress;

/** Like `progressOf`, for a hash that may be any program's. */
export function progressIn(bytes: Uint8Array | undefined): Partial<Progress> | null {
  try {
    return bytes === undefined ? null : progressOf(bytes);
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}

/** Whether the hash only holds replies and messages. So does that of an object which no call has changed. */
export const isDeleted = ({ isBlank, isKept }: Partial<Progress>): boolean =>
  isBlank === true || isKept === true;

/** A read of `servedKey(name)`. Answers null if there is no hash. */
export const servedSummary = (): Call<ServedSummary | null, "hmget"> =>
  call("hmget", [CLAIM_FIELD, PROGRESS_FIELD], (reply) => {
    const [claim, progress] = arrayOf(reply).map(bytesOrNull);
    if (!claim || !progress) return null;
    const { version, server, token } = claimOf(claim);
    const { size, calls, alarm, tables, isBlank, isKept, waiting } = progressOf(progress);
    return {
      exists: !isBlank && isKept !== true,
      version,
      size,
      calls,
      alarm: alarm?.at ?? null,
      waitingSince: waiting?.at ?? null,
      lastOwner: server,
      token,
      tables: tables?.tables ?? [],
      backlog: tables?.backlog ?? [],
    };
  });

/** Whether a node makes the call, for a request by HTTP. Of all callers, only nodes have a dash in their names. */
export const isNodeCaller = (address: string): boolean => /-\w+$/.test(address);

/** A read of `servedKey(name)`. Answers null if there is no hash. */
export const servedProgress = (): Call<Progress | null, "hget"> =>
  call("hget", [PROGRESS_FIELD], (reply) => {
    const bytes = bytesOrNull(reply);
    return bytes && progressOf(bytes);
  });
