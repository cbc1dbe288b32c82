/**
 * Watches the keys of a keyspace as server-sent events, resumable on any node (WHATWG HTML, "Server-sent
 * events").
 */
import type { ServerResponse } from "node:http";
import { z } from "zod";
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import type { WatchEvent, WatchHandle } from "../../../api/watch.ts";
import { ByteReader, ByteWriter, CodecError } from "../../../core/bytes.ts";
import { reasonOfWatchEnd } from "../../../core/reasons.ts";
import { ERRORS, type ErrorCode } from "../../../core/errors.ts";
import { clusterTag, type GroupId, groupId, SYSTEM_GROUP } from "../../../core/ids.ts";
import { following } from "../../../core/placement/layout.ts";
import { CROSSING_RETRY_MS, deliverableUpTo } from "../../../core/replication/crossings.ts";
import { hasRevisions, isExternal } from "../../../core/replication/replications.ts";
import { Failure } from "../../../core/reply.ts";
import { internalCall } from "../../../data/shard/internal-call.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { type ErrorBody, errorAnswer } from "../errors.ts";
import { block, EVENT_STREAM, HEARTBEAT_MS, RETRY_MS } from "../event-stream.ts";
import { type HttpProblem, problem } from "../problems.ts";
import type { Addressing } from "./address.ts";
import { malformed } from "./calls.ts";
import { bytesOut, jsonOf } from "./inputs.ts";
import { check, type RouteInfo } from "./route.ts";

/** The stream begins within this time, or with an error. */
const START_LIMIT_MS = 10_000;

const query = z.strictObject({
  prefix: z.string().default("").meta({ description: "Only keys with this prefix." }),
  from: z.string().optional().meta({
    description:
      "The id of an event: resumes after it. Default: from now on. `Last-Event-ID` takes precedence.",
  }),
});

const change = z.union([
  z.strictObject({
    kind: z.literal("set"),
    key: bytesOut,
    value: bytesOut.nullable().meta({
      description:
        "Of values and counters up to 64 KiB; null for sets, maps and larger values: read the key.",
    }),
  }),
  z.strictObject({ kind: z.enum(["delete", "expire"]), key: bytesOut }),
  z.strictObject({ kind: z.literal("flush") }),
]);

const changeEvent = z.strictObject({
  shard: z.int(),
  revision: z.int().meta({ description: "Grows within a shard." }),
  changes: z.array(change).meta({ description: "What one operation or batch changed, each key once." }),
});

export const watchRoute: RouteInfo = {
  method: "GET",
  path: "/watch",
  id: "watch",
  group: "Watching",
  summary: "Follow the changes of all keys, or of those with a prefix",
  description:
    "Server-sent events. `change`: what one operation changed, in order within each shard, without gaps or duplicates " +
    "after resuming with `Last-Event-ID` at any node. `compacted`: changes of a shard were missed, because the client " +
    "was away or too slow for too long; read the keys again, the stream continues. `end`: why the stream ends. Ignore events of other " +
    "names, and comments.",
  query,
  headers: ["last-event-id"],
  answers: {
    200: {
      description: "The stream; the data of its `change` events.",
      schema: changeEvent,
      type: EVENT_STREAM,
    },
  },
};

export interface WatchRequest {
  readonly node: KvorumNode;
  readonly keyspace: KeyspaceInfo;
  readonly addressing: Addressing;
  readonly query: unknown;
  readonly lastEventId: string | undefined;
}

/** A stream that only says why there is none, and when to come back. */
export const refusedStream = (error: ErrorBody["error"]): string =>
  `retry: ${RETRY_MS}\n\n${block("end", null, error)}`;

/** The shards that the position names from which a request resumes. */
export function resumedGroups(given: unknown, lastEventId: string | undefined): readonly GroupId[] {
  const resumed = lastEventId ?? check(query, given, "the query").from ?? "";
  return [...(parsePositions(resumed)?.keys() ?? [])].filter((group) => group !== SYSTEM_GROUP);
}

/** Answers once every shard is being watched; throws an `HttpProblem` where that cannot be. */
export function openWatch(request: WatchRequest): Promise<WatchStream> {
  const { prefix, from } = check(query, request.query, "the query");
  const { name, replication } = request.keyspace;
  if (!hasRevisions(replication))
    throw problem(
      "contradiction",
      `'${name}' is a ${replication} keyspace: its changes have no common order and cannot be watched.`,
    );
  const resumed = request.lastEventId ?? from;
  const positions = resumed === undefined || resumed === "" ? null : parsePositions(resumed);
  if (resumed !== undefined && resumed !== "" && positions === null)
    throw malformed("from", `"${resumed.slice(0, 40)}" is not the id of an event`);
  return new Promise((resolve, reject) => {
    const stream = new WatchStream(request, prefix, positions, (failure) => {
      clearTimeout(timer);
      if (failure === null) resolve(stream);
      else reject(failure);
    });
    const timer = setTimeout(() => stream.giveUp(), START_LIMIT_MS);
  });
}

interface Shard {
  readonly number: number;
  readonly group: GroupId;
  handle: WatchHandle;
  started: boolean;
}

export class WatchStream {
  readonly #request: WatchRequest;
  /** As it was when its shards were last chosen. */
  #keyspace: KeyspaceInfo;
  readonly #prefix: Uint8Array;
  readonly #shards: Shard[] = [];
  readonly #positions = new Map<GroupId, number>();
  #response: ServerResponse | null = null;
  /** Blocks that came before the response was there. */
  #early: string[] = [];
  #opened: ((failure: HttpProblem | null) => void) | null;
  #heartbeat: NodeJS.Timeout | null = null;
  #closed = false;

  constructor(
    request: WatchRequest,
    prefix: string,
    resumed: Positions | null,
    opened: (failure: HttpProblem | null) => void,
  ) {
    this.#request = request;
    this.#keyspace = request.keyspace;
    this.#prefix = request.addressing.insidePrefix(Buffer.from(prefix));
    this.#opened = opened;
    const { shardList, layout, replication } = request.keyspace;
    // The revisions of etcd hold in every cluster that uses it.
    const tag = isExternal(replication) ? 0 : clusterTag(request.node.status().cluster ?? "");
    this.#positions.set(SYSTEM_GROUP, tag);
    const isForeign = (resumed?.get(SYSTEM_GROUP) ?? tag) !== tag;
    if (isForeign)
      for (const { shard } of shardList) this.#tellCompacted(shard, "The position is of another cluster.");
    const from = isForeign ? null : resumed;
    if (from !== null || layout === undefined) this.#begin(from);
    // Where keys move, shards cannot begin each at its own present.
    else
      request.node.executeOn(shardList[0]!.group, internalCall(".range-revisions"), {}, (revisions) =>
        setImmediate(() => {
          if (revisions instanceof Failure) this.#fail(revisions.code ?? "internal", "");
          else if (!this.#closed)
            this.#begin(
              new Map(shardList.map(({ group }, i) => [group, (revisions as readonly number[])[i]!])),
            );
        }),
      );
  }

  #begin(from: Positions | null): void {
    const { shardList, layout } = this.#keyspace;
    const isOwn = from?.has(shardList[0]!.group) === true;
    for (const { shard: number, group } of shardList) {
      // A shard that resharding has added since is watched from its beginning.
      const after = from?.get(group) ?? (isOwn && number >= (layout?.homes ?? Infinity) ? 0 : undefined);
      // The position belongs to another keyspace of this name, or to an earlier set of shards.
      if (from !== null && after === undefined) this.#tellCompacted(number, "There are other shards now.");
      this.#watch(number, group, after);
    }
  }

  /** Some shard does not answer. */
  giveUp(): void {
    this.#fail("timeout", "Not every shard could be watched in time.");
  }

  /** From now on, events go there; bounded by pausing the watches while it takes no more. */
  pipe(response: ServerResponse): void {
    if (this.#closed) {
      response.end();
      return;
    }
    this.#response = response;
    response.on("close", () => this.close());
    response.on("drain", () => this.#resume());
    this.#heartbeat = setInterval(() => this.#beat(), HEARTBEAT_MS);
    const early = this.#early;
    this.#early = [];
    const start = block("start", this.#id, { shards: this.#shards.length });
    this.#write([`retry: ${RETRY_MS}\n\n`, start, ...early].join(""));
    this.#resume();
  }

  /** The stream ends; `code` tells the reader why. */
  end(code: ErrorCode, detail: string): void {
    if (this.#closed) return;
    this.#write(block("end", this.#id, errorAnswer(code, sentenceOf(code, detail)).body.error));
    this.close();
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    if (this.#heartbeat !== null) clearInterval(this.#heartbeat);
    for (const { handle } of this.#shards) handle.close();
    this.#response?.end();
  }

  #watch(number: number, group: GroupId, from: number | undefined): void {
    const options = {
      prefix: this.#prefix,
      ...following(this.#keyspace),
      ...(from === undefined ? {} : { from }),
    };
    const handle = this.#request.node.watch(group, options, {
      onStart: (revision) => {
        this.#positions.set(group, revision);
        shard.started = true;
        // Hold events back until the response is attached.
        if (this.#response === null) shard.handle.pause();
        this.#checkOpened();
      },
      onEvents: (events, upTo) => {
        const end = deliverableUpTo(events, upTo, (other) => this.#positions.get(other) ?? 0);
        for (const event of events) if (event.revision <= end) this.#tell(shard, event);
        this.#positions.set(group, end);
        if (end === upTo) return;
        handle.close();
        setTimeout(() => this.#watchAgain(shard, end), CROSSING_RETRY_MS);
      },
      onEnd: (error, detail, resumeFrom) => {
        if (error === "compacted" && resumeFrom !== null) {
          this.#positions.set(group, resumeFrom);
          this.#tellCompacted(number, detail);
          this.#watchAgain(shard, resumeFrom);
        } else if (reasonOfWatchEnd(error, detail) === "resharded") this.#followNewShards();
        else this.#fail(error, detail);
      },
    });
    const shard: Shard = { number, group, handle, started: false };
    if (from !== undefined) this.#positions.set(group, from);
    this.#shards.push(shard);
    if (this.#response?.writableNeedDrain === true) handle.pause();
  }

  #watchAgain(shard: Shard, from: number): void {
    const at = this.#shards.indexOf(shard);
    if (at < 0 || this.#closed) return;
    this.#shards.splice(at, 1);
    this.#watch(shard.number, shard.group, from);
  }

  #followNewShards(): void {
    for (const { handle } of this.#shards.splice(0)) handle.close();
    // The catalog of this node may have yet to show them.
    setTimeout(() => {
      if (this.#closed) return;
      const first = this.#keyspace.shardList[0]!.group;
      const present = this.#request.node.keyspaces().find(({ shardList }) => shardList[0]?.group === first);
      if (present === undefined) return this.#fail("unknown-keyspace", "");
      this.#keyspace = present;
      return this.#begin(this.#positions.has(first) ? new Map(this.#positions) : null);
    }, CROSSING_RETRY_MS);
  }

  #checkOpened(): void {
    if (this.#opened === null || !this.#shards.every(({ started }) => started)) return;
    this.#opened(null);
    this.#opened = null;
  }

  #fail(code: ErrorCode, detail: string): void {
    if (this.#opened === null) {
      this.end(code, detail);
      return;
    }
    this.#opened(problem(code, sentenceOf(code, detail)));
    this.#opened = null;
    this.close();
  }

  #tell({ number, group }: Shard, { revision, changes }: WatchEvent): void {
    const { addressing } = this.#request;
    const told = [];
    for (const each of changes) {
      if (each.kind === "flush") {
        told.push(each);
        continue;
      }
      const key = addressing.outside(each.key);
      if (key === null) continue;
      const value = each.kind === "set" ? { value: each.value === null ? null : jsonOf(each.value) } : {};
      told.push({ kind: each.kind, key: jsonOf(key), ...value });
    }
    this.#positions.set(group, revision);
    if (told.length > 0) this.#write(block("change", this.#id, { shard: number, revision, changes: told }));
  }

  #tellCompacted(number: number, detail: string): void {
    const { error } = errorAnswer("compacted", sentenceOf("compacted", detail)).body;
    const hint = "Read again what matters; this stream goes on, and misses nothing from here.";
    this.#write(block("compacted", null, { ...error, hint, shard: number }));
  }

  /** Advances the position even when nothing under the prefix changes. */
  #beat(): void {
    this.#write(`: heartbeat\nid: ${this.#id}\n\n`);
  }

  #write(text: string): void {
    if (this.#closed) return;
    if (this.#response === null) this.#early.push(text);
    else if (!this.#response.write(text)) for (const { handle } of this.#shards) handle.pause();
  }

  #resume(): void {
    if (this.#response?.writableNeedDrain === true) return;
    for (const { handle } of this.#shards) handle.resume();
  }

  get #id(): string {
    return formatPositions(this.#positions);
  }
}

function sentenceOf(code: ErrorCode, detail: string): string {
  return detail === "" ? ERRORS[code].sentence : `${ERRORS[code].sentence} ${detail}`;
}

// The position of a keyspace watcher: one revision per shard. Its text form is the id of each event, with
// which an interrupted watcher resumes on any node.

/**
 * Group numbers are never reused, so those of a dropped keyspace match nothing. The entry of the system
 * group, which is never watched, holds the cluster's tag. An id may lack it.
 */
type Positions = ReadonlyMap<GroupId, number>;

const FORMAT = 1;

export function formatPositions(positions: Positions): string {
  const writer = new ByteWriter(64);
  writer.u8(FORMAT);
  for (const [group, revision] of positions) {
    writer.varint(group);
    writer.varint(revision);
  }
  return Buffer.from(writer.finish()).toString("base64url");
}

/** Returns null if the text is not a valid position. */
export function parsePositions(text: string): Positions | null {
  if (!/^[A-Za-z0-9_-]+$/.test(text)) return null;
  const positions = new Map<GroupId, number>();
  try {
    const reader = new ByteReader(Buffer.from(text, "base64url"));
    if (reader.u8() !== FORMAT) return null;
    while (reader.remaining > 0) positions.set(groupId(reader.varint()), reader.varint());
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
  return positions;
}
