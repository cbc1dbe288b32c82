/** Writes pieces to a server, by commands that may be sent twice. */
import { ByteWriter } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { doubleText } from "../../../core/text/double-text.ts";
import { seal } from "../../../data/commands/rdb/payload.ts";
import { isDisputed, writeValue } from "../../../data/commands/rdb/writer.ts";
import { atOnce } from "../../../data/engine/work.ts";
import { idReply } from "../../../data/types/stream/ids.ts";
import {
  type ExpiringHash,
  hasExpiringFields,
  type StreamValue,
  type Value,
} from "../../../data/types/value.ts";
import type { Words } from "../../shared/remote/resp-connection.ts";
import { BATCH_BYTES, bytesOf, PIECE_ELEMENTS, type Piece, quoted } from "./items.ts";
import { listOf } from "./link.ts";
import { keyspaceOf, mergesAt, type Server } from "./server.ts";

/** The errors that a piece of a stream gets when it is written twice. */
const DONE_BEFORE = /^BUSYGROUP|XADD is equal or smaller/;

/** The commands of a unit are only repeated together. */
export async function write(server: Server, units: readonly (readonly Words[])[]): Promise<void> {
  const commands: Words[] = [];
  const starts: number[] = [];
  for (const unit of units) {
    const start = commands.length;
    for (const command of unit) {
      commands.push(command);
      starts.push(start);
    }
  }
  (await server.link.each(commands, (failed) => starts[failed]!)).forEach((reply, at) => {
    for (const each of reply instanceof Failure ? [reply] : listOf(reply)) {
      if (!(each instanceof Failure) || DONE_BEFORE.test(each.message)) continue;
      const [name, first, second] = commands[commands[at]![0] === "EXEC" ? at - 1 : at]!;
      server.link.accepted(each, `${String(name)} of ${quoted(String(name === "XGROUP" ? second : first))}`);
    }
  });
}

/** Null if the piece has to be written by ordinary commands. */
export function dumpFor(server: Server, { key, value, offset }: Piece): Uint8Array | null {
  const isKvorum = server.keyspaces.size > 0;
  // Valkey, which calls itself Redis 7.2, has another format for fields that expire.
  const readsDump = hasExpiringFields(value) ? server.version >= 704 || isKvorum : server.version >= 700;
  if (offset > 0 || !readsDump || mergesAt(server, key)) return null;
  if (bytesOf(value) > 2 * BATCH_BYTES || isDisputed(value)) return null;
  const body = new ByteWriter();
  const withActiveTimes = server.version >= 702 || isKvorum;
  const payload = atOnce(seal(body, atOnce(writeValue(body, value, { withActiveTimes }))));
  // A keyspace takes the whole payload for one value.
  return payload.length <= (keyspaceOf(server, key)?.limits.maxValueBytes ?? Infinity) ? payload : null;
}

export function commandsFor(server: Server, piece: Piece): Words[] {
  const { key, value, offset, expiresAt } = piece;
  // After every piece, or a key that expires in between would come back for good.
  const expiry: Words[] = expiresAt === null ? [] : [["PEXPIREAT", key, expiresAt]];
  if (value.type === "string")
    return server.version >= 700 && expiresAt !== null
      ? [["SET", key, value.bytes, "PXAT", expiresAt]]
      : [["SET", key, value.bytes], ...expiry];
  const payload = dumpFor(server, piece);
  if (payload !== null) return [["RESTORE", key, expiresAt ?? 0, payload, "REPLACE", "ABSTTL"]];
  return [...(offset === 0 ? [["UNLINK", key]] : []), ...additions(server, key, value, offset), ...expiry];
}

const slices = <T>(all: readonly T[]): T[][] =>
  Array.from({ length: Math.ceil(all.length / PIECE_ELEMENTS) }, (_, at) =>
    all.slice(at * PIECE_ELEMENTS, (at + 1) * PIECE_ELEMENTS),
  );

function additions(
  server: Server,
  key: string,
  value: Exclude<Value, { type: "string" }>,
  offset: number,
): Words[] {
  if (value.type === "stream") return streamAdditions(server, key, value);
  if (value.type === "zset")
    return slices(value.entries).map((some) => [
      "ZADD",
      key,
      ...some.flatMap(({ member, score }) => [doubleText(score), member]),
    ]);
  const name = { list: "RPUSH", set: "SADD", hash: "HSET" }[value.type];
  const commands = slices(value.elements).map((some): Words => [name, key, ...some]);
  if (hasExpiringFields(value)) return [...commands, ...fieldExpiries(key, value)];
  // Cuts off what an earlier attempt has pushed.
  return value.type === "list" && offset > 0 ? [["LTRIM", key, 0, offset - 1], ...commands] : commands;
}

function fieldExpiries(key: string, { elements, deadlines }: ExpiringHash): Words[] {
  return deadlines.flatMap((deadline, at): Words[] =>
    deadline === 0 ? [] : [["HPEXPIREAT", key, deadline, "FIELDS", 1, elements[2 * at]!]],
  );
}

function streamAdditions({ version }: Server, key: string, stream: StreamValue): Words[] {
  const commands: Words[] = [["MULTI"]];
  // All or none: a gap could not be filled later.
  for (const { id, fields } of stream.entries) commands.push(["XADD", key, idReply(id), ...fields]);
  // Only a group makes a stream without entries.
  if (stream.entries.length === 0)
    commands.push(
      ["XGROUP", "CREATE", key, "kvorum-import", 0, "MKSTREAM"],
      ["XGROUP", "DESTROY", key, "kvorum-import"],
    );
  const counters = ["ENTRIESADDED", stream.entriesAdded, "MAXDELETEDID", idReply(stream.maxDeletedId)];
  commands.push(["XSETID", key, idReply(stream.lastId), ...(version >= 700 ? counters : [])], ["EXEC"]);
  for (const { name: group, lastId, entriesRead, consumers, released } of stream.groups) {
    const read = version >= 700 && entriesRead !== null ? ["ENTRIESREAD", entriesRead] : [];
    commands.push(["XGROUP", "CREATE", key, group, idReply(lastId), ...read]);
    for (const { name, pending } of consumers) {
      if (version >= 602) commands.push(["XGROUP", "CREATECONSUMER", key, group, name]);
      for (const { id, time, count } of pending)
        commands.push([
          "XCLAIM",
          key,
          group,
          name,
          0,
          idReply(id),
          "TIME",
          time,
          "RETRYCOUNT",
          count,
          "FORCE",
          "JUSTID",
        ]);
    }
    for (const { id, count } of released)
      commands.push(["XNACK", key, group, "FAIL", "IDS", 1, idReply(id), "RETRYCOUNT", count, "FORCE"]);
  }
  return commands;
}
