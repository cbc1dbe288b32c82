/** Shard commands for backup and restore (src/server/backup/SPEC.md). */
import { binaryBytes, binaryString, CodecError } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { everyOtherKey, noKeys, readCommand, writeCommand } from "../../engine/define.ts";
import { FATE, linkTo, type Piece, piecesOf } from "../../engine/keys/backup-pieces.ts";
import {
  bodyOffset,
  endOfKey,
  expireAt,
  fieldOrderOffset,
  hasDeadlines,
  headerType,
  headerVersion,
  isCollection,
  isPacked,
  newElementSpace,
  typeName,
  withCollectionId,
  withExpiry,
} from "../../engine/records/header.ts";
import { isWellPacked } from "../../engine/records/packed-hash.ts";
import { copyOf } from "../../engine/records/slab.ts";
import { findKey, findKeyToReplace, storeKey } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { endsPiece, inPieces, PIECE, type Work } from "../../engine/work.ts";
import { dataTypeOf } from "../../types/table.ts";
import { numberArg } from "../ranges/define.ts";
import { clearingCommands } from "./clearing.ts";
import { vacateCommand } from "./deleted-objects.ts";

export const STAGES = "b";

/** A collection that no header names yet: its id, and the token and link that its next piece must have. */
type Stage = readonly [id: number, next: string];

const stageOf = (record: Uint8Array): Stage => JSON.parse(binaryString(record)) as Stage;

export const stagedSpace = (record: Uint8Array): string => newElementSpace(stageOf(record)[0]);

function checked(piece: Piece, { clusterVersion }: ShardContext): Piece {
  const { header, follows, elements } = piece;
  if (header === null) return piece;
  const hasElements = follows !== "" || elements.length > 0;
  const since = isPacked(header) ? SINCE.packedHashes : hasDeadlines(header) ? SINCE.fieldExpiry : 0;
  if (typeName(header) === "unknown" || clusterVersion < since)
    throw new CodecError("its type is unknown to this version");
  const least = hasDeadlines(header) ? fieldOrderOffset(header) : bodyOffset(header) + (hasElements ? 16 : 0);
  if (
    isCollection(header) !== hasElements ||
    header.length < least ||
    (isPacked(header) && !isWellPacked(header))
  )
    throw new CodecError("its header does not fit its type");
  return piece;
}

interface Restoring {
  /** Tells the pieces of one restore from those of others. */
  readonly token: string;
  /** Types that count their own fencing tokens skip those that may have been issued since the backup. */
  readonly skipsTokens?: boolean;
  /** Only for a shard in which no key has had a version before. */
  readonly keepsVersions?: boolean;
}

function* restorePiece(
  records: RecordWriter,
  context: ShardContext,
  { token, keepsVersions }: Restoring,
  piece: Piece,
): Work<number> {
  const { key, follows, elements, header } = piece;
  if (findKeyToReplace(records, context, key) !== undefined) return header === null ? FATE.staged : FATE.kept;
  if (header !== null && context.isDue(endOfKey(header))) return FATE.expired;
  const record = follows === "" && header !== null ? undefined : records.get(STAGES, key);
  const stage = record && stageOf(record);
  const next = header === null ? `${token} ${linkTo(piece)}` : null;
  if (stage?.[1] === next) return FATE.staged;
  if (follows !== "" && stage?.[1] !== `${token} ${follows}`) return FATE.broken;
  if (follows === "" && stage !== undefined) records.drop(newElementSpace(stage[0]));

  const { shard } = context;
  shard.version = Math.max(shard.version, header === null ? 0 : headerVersion(header));
  const version = ++shard.version;
  const id = follows === "" ? version : stage![0];
  if (elements.length > 0) {
    const space = newElementSpace(id);
    yield* inPieces(elements, (element) => records.put(space, element.id, copyOf(element.value)));
  }
  if (header === null) {
    records.put(STAGES, key, binaryBytes(JSON.stringify([id, next])));
    return FATE.staged;
  }
  if (stage !== undefined) records.delete(STAGES, key);
  const renewed = withExpiry(
    header,
    keepsVersions === true ? headerVersion(header) : version,
    expireAt(header),
  );
  storeKey(records, context, key, undefined, isCollection(header) ? withCollectionId(renewed, id) : renewed);
  return FATE.restored;
}

function* restore(records: RecordWriter, args: Args, context: ShardContext): Work {
  const pieces = piecesOf(args, (piece) => checked(piece, context));
  if (pieces instanceof Failure) return pieces;
  const floor = numberArg(args, 0);
  const { shard } = context;
  if (floor > shard.version) {
    // An empty shard starts over, so watchers of the source may also hold the numbers that it has used.
    if (shard.keys === 0) shard.history.noteGap(-1, floor);
    shard.leapTo(floor);
  }
  return yield* store(records, pieces, context, { token: keyArg(args, 1), skipsTokens: floor > 0 });
}

/**
 * Restores the absent keys among the pieces, which follow two other arguments. Returns the outcome for each
 * piece.
 */
export function* restorePieces(
  records: RecordWriter,
  args: Args,
  context: ShardContext,
  how: Restoring,
): Work {
  const pieces = piecesOf(args, (piece) => checked(piece, context));
  return pieces instanceof Failure ? pieces : yield* store(records, pieces, context, how);
}

function* store(
  records: RecordWriter,
  pieces: readonly Piece[],
  context: ShardContext,
  how: Restoring,
): Work {
  const fates: number[] = [];
  for (const piece of pieces) {
    const fate = yield* restorePiece(records, context, how, piece);
    if (fate === FATE.restored && how.skipsTokens === true)
      dataTypeOf(headerType(piece.header!)).skipTokens?.(records, context, piece.key);
    if (endsPiece(fates.push(fate))) yield;
  }
  return fates;
}

/** Nodes before version 6 omit the participants, which are those of the decisions that the shard keeps. */
export type Position =
  | readonly [commandNumber: number, prepared: number]
  | readonly [commandNumber: number, prepared: number, participants: readonly GroupId[]];

export const backupCommands: readonly CommandSpec[] = [
  /** Answers a `Position`. */
  readCommand({
    id: 720,
    name: ".position",
    cost: { work: "constant", written: "nothing", reply: "small" },
    arity: 1,
    keys: noKeys,
    run: (_records, _args, { shard: { version, transactions } }) => [
      version,
      transactions.prepared.size,
      [...new Set([...transactions.committed.values()].flatMap(({ participants }) => participants))],
    ],
  }),
  /**
   * `floor token [key piece ...]` raises the command number to `floor` and restores absent keys. It is first
   * sent without keys.
   */
  writeCommand({
    id: 721,
    name: ".restore",
    cost: { work: "page", written: "arguments", reply: "small" },
    arity: -3,
    keys: (args) => everyOtherKey(args).slice(1),
    event: "g restore",
    lasting: true,
    run: restore,
  }),
  /** Frees collections that were staged and never completed. Answers 1 while some are left. */
  writeCommand({
    id: 722,
    name: ".restore-tidy",
    cost: { work: "page", written: "arguments", reply: "small" },
    arity: 1,
    keys: noKeys,
    frees: true,
    housekeeping: true,
    ranges: () => [{ space: STAGES, from: "", limit: PIECE }],
    run(records, _args, { loaded: [stages] }) {
      for (const { id, value } of stages!.entries) {
        records.drop(stagedSpace(value));
        records.delete(STAGES, id);
      }
      return Number(stages!.more);
    },
  }),
  readCommand({
    id: 723,
    name: ".header",
    cost: { work: "constant", written: "nothing", reply: "value" },
    arity: 2,
    run: (records, args, context) => findKey(records, context, keyArg(args, 0)) ?? null,
  }),
  ...clearingCommands,
  vacateCommand,
];
