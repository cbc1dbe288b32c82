/**
 * `.hload key [key ...]` begins the loads of many served objects. For each key it answers the version, the number of
 * fields, and the values of `USUAL_FIELDS` until it has found all fields. Null stands for a key that has to be read
 * by itself: one that is large, or no plain hash.
 */
import { USUAL_FIELDS } from "../../../api/objects/served.ts";
import type { RecordReader } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { CommandSpec } from "../../engine/contract.ts";
import { allKeys, readCommand } from "../../engine/define.ts";
import { findCollection, findElement } from "../../engine/keys/elements.ts";
import { fieldCount, hasDeadlines } from "../../engine/records/header.ts";
import { keyVersion } from "../../engine/keys/keys.ts";
import { idOf } from "../../engine/records/record-ids.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { HASH } from "./hashes.ts";

/** Once a reply has so much, its further keys are not read. */
const FULL_REPLY_BYTES = 1024 * 1024;

function load(records: RecordReader, context: ShardContext, key: string, read: { bytes: number }): Reply {
  const hash = findCollection(records, context, key, HASH);
  if (hash instanceof Failure || (hash !== undefined && hasDeadlines(hash))) return null;
  let left = hash === undefined ? 0 : fieldCount(hash);
  const reply: Reply[] = [keyVersion(records, context, key), left];
  if (hash === undefined) return reply;
  for (const field of USUAL_FIELDS) {
    if (read.bytes >= FULL_REPLY_BYTES) return null;
    const value = findElement(records, hash, field);
    reply.push(value ?? null);
    read.bytes += value?.length ?? 0;
    if (value !== undefined && --left === 0) break;
  }
  return reply;
}

export const loadCommand: CommandSpec = readCommand({
  id: 837,
  name: ".hload",
  cost: { work: "arguments", written: "nothing", reply: "values" },
  arity: -2,
  keys: allKeys,
  acrossShards: "array",
  cannotMerge: because("only served objects use it, and they need a log"),
  forClients: true,
  peerVersion: SINCE.waking,
  run(records, args, context) {
    const read = { bytes: 0 };
    return args.map((key) => load(records, context, idOf(key), read));
  },
});
