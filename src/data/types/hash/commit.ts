/**
 * The commit of a served object: sets and removes fields of a hash and changes its expiry, all or nothing, if
 * the hash has a given version. Answers the new version, or null if it had another. Since each needs no
 * rollback and fails alone, the commits of many objects share one plain transaction.
 */
import { type CommitTerms, decodeTerms } from "../../../api/types/hash/commit.ts";
import { CodecError } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import { EXPIRY_UNITS } from "../../engine/arguments/expiry-time.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { writeCommand } from "../../engine/define.ts";
import { VALUE_TOO_LARGE } from "../../engine/failures.ts";
import { findCollectionToWrite } from "../../engine/keys/elements.ts";
import { hasDeadlines, headerVersion, withExpiry } from "../../engine/records/header.ts";
import { isAbsentVersion, storeKey } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { endsPiece, type Work } from "../../engine/work.ts";
import { FieldWriter } from "./field-writer.ts";
import { HASH } from "./hashes.ts";

const MALFORMED = new Failure("ERR the terms of the commit do not fit its arguments");
export const HAS_DEADLINES = new Failure(
  "ERR fields of the object's hash expire: remove their deadlines with HPERSIST",
);
const MAX_EXPIRY_MS = 2 ** 40;

function termsOf(args: Args): CommitTerms | null {
  try {
    const terms = decodeTerms(args[1]!);
    const rest = args.length - 2 - terms.removed;
    return rest > 0 && rest % 2 === 0 && (terms.expiry ?? 0) <= MAX_EXPIRY_MS ? terms : null;
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}

export const commitFrees = (args: Args): boolean => termsOf(args)?.frees === true;

function* commit(records: RecordWriter, args: Args, context: ShardContext): Work {
  const terms = termsOf(args);
  if (terms === null) return MALFORMED;
  const key = keyArg(args, 0);
  const hash = findCollectionToWrite(records, context, key, HASH);
  if (hash instanceof Failure) return hash;
  const isUnchanged =
    hash === undefined ? isAbsentVersion(terms.version) : terms.version === 2 * headerVersion(hash);
  if (!isUnchanged) return null;
  if (hash !== undefined && hasDeadlines(hash)) return HAS_DEADLINES;
  const firstSet = 2 + terms.removed;
  for (let at = firstSet; at < args.length; at++)
    if (args[at]!.length > context.maxValueBytes) return VALUE_TOO_LARGE;

  const fields = new FieldWriter(records, context, key, hash);
  for (let at = 2; at < firstSet; at++) {
    if (endsPiece(at)) yield;
    fields.delete(keyArg(args, at));
  }
  for (let at = firstSet; at < args.length; at += 2) {
    if (endsPiece(at - terms.removed)) yield;
    fields.set(keyArg(args, at), args[at + 1]!);
  }
  fields.save();
  if (terms.expiry !== null) {
    const header = records.get(context.shard.keySpace, key)!;
    const at = terms.expiry === 0 ? 0 : context.time + terms.expiry;
    storeKey(
      records,
      context,
      key,
      header,
      withExpiry(header, context.version, at),
      at === 0 ? null : EXPIRY_UNITS.px,
    );
  }
  return 2 * context.version;
}

export const commitCommand: CommandSpec = writeCommand({
  id: 835,
  name: ".hcommit",
  cost: { work: "arguments", written: "arguments", reply: "small" },
  arity: -5,
  keyFlags: ["RW update"],
  event: "h hset",
  cannotMerge: because("a version needs one order for all changes"),
  forClients: true,
  peerVersion: SINCE.hashCommit,
  run: commit,
});
