/**
 * Splits a large write into commands that are logged one after the other, so that other requests run between
 * them and no delta is large.
 */
import { binaryString } from "../../core/bytes.ts";
import { OK, type Reply } from "../../core/reply.ts";
import type { Args, CommandCall } from "../engine/contract.ts";
import { EMPTY } from "../engine/keys/keys.ts";
import { parseDouble } from "../types/sorted-set/scores.ts";
import type { WriteCommand, WriteRules } from "./access.ts";
import { PIECE_ITEMS, type Trimmed } from "./clearing.ts";
import { mergingCommand } from "./commands.ts";
import { trimCommand } from "./ordered-siblings.ts";

/** Yields commands and is given their replies, unless one fails. Returns the reply of the whole write. */
export type Pieces<Result = Reply> = Generator<CommandCall, Result, Reply>;

export interface PieceSource {
  rules(): WriteRules;
  elementsOf(key: string): number;
}

/** A command removes up to so many elements itself. Few, since each may be long. */
const MAX_UNTRIMMED_ELEMENTS = 32;

interface Shape {
  /** Arguments that every piece repeats. */
  readonly head: (args: Args) => number;
  /** Arguments for each element or key after those. */
  readonly stride: number;
  /** What it does to whole keys. */
  readonly clears?: "deletes" | "replaces";
}

const MEMBERS: Shape = { head: () => 1, stride: 1 };
const FIELDS: Shape = { head: () => 1, stride: 2 };
const DELETION: Shape = { head: () => 0, stride: 1, clears: "deletes" };
const ONE_STRING: Shape = { head: () => 0, stride: Infinity, clears: "replaces" };

const SHAPES: ReadonlyMap<string, Shape> = new Map(
  Object.entries<Shape>({
    sadd: MEMBERS,
    srem: MEMBERS,
    hdel: MEMBERS,
    zrem: MEMBERS,
    hset: FIELDS,
    hmset: FIELDS,
    zadd: {
      head: (args) => args.findIndex((arg, at) => at > 0 && parseDouble(arg) !== undefined),
      stride: 2,
    },
    del: DELETION,
    unlink: DELETION,
    set: ONE_STRING,
    setex: ONE_STRING,
    psetex: ONE_STRING,
    mset: { head: () => 0, stride: 2, clears: "replaces" },
  }),
);

/** Null: the write is logged as it is. */
export function piecesOf(call: CommandCall, source: PieceSource): Pieces | null {
  const { spec, args } = call;
  const shape = SHAPES.get(spec.name);
  if (shape === undefined) return spec.name === ".flush" ? flushing() : null;
  if (args.length <= shape.stride * PIECE_ITEMS + 1 && !needsTrimming(args, shape, source)) return null;
  const isValid = (mergingCommand(spec.name) as WriteCommand).isValid?.(source.rules(), args) ?? true;
  return isValid ? splitting(call, shape, source) : null;
}

function needsTrimming(args: Args, { clears, stride }: Shape, source: PieceSource): boolean {
  if (clears === undefined) return false;
  let elements = 0;
  for (let at = 0; at < args.length; at += stride) elements += source.elementsOf(binaryString(args[at]!));
  return elements > MAX_UNTRIMMED_ELEMENTS;
}

function* splitting({ spec, args }: CommandCall, shape: Shape, source: PieceSource): Pieces {
  // Copies: a caller that stops waiting may reuse its buffers while pieces are left.
  const all = args.map((arg) => new Uint8Array(arg));
  const head = all.slice(0, shape.head(all));
  const length = shape.stride * PIECE_ITEMS;
  let total: Reply = 0;
  for (let at = head.length; at < all.length; at += length) {
    const reply: Reply = yield* writing(
      { spec, args: head.concat(all.slice(at, at + length)) },
      shape,
      source,
    );
    total = typeof reply === "number" ? (total as number) + reply : reply;
  }
  return total;
}

function* writing(call: CommandCall, shape: Shape, source: PieceSource): Pieces {
  if (needsTrimming(call.args, shape, source)) {
    if (shape.clears === "deletes") return yield* trimming(call.args);
    yield* trimming(
      call.args.filter((arg, at) => at % shape.stride === 0 && source.elementsOf(binaryString(arg)) > 0),
    );
  }
  return yield call;
}

function* flushing(): Pieces {
  yield* trimming([]);
  return OK;
}

/** Returns how many of the keys existed. */
function* trimming(keys: Args): Pieces<number> {
  let total = 0;
  let left = keys;
  for (let from: Uint8Array | null = EMPTY; from !== null;) {
    const [existed, finished, next] = (yield {
      spec: trimCommand,
      args: [from, ...left],
    }) as Trimmed;
    total += existed;
    left = left.slice(finished);
    from = next;
  }
  return total;
}
