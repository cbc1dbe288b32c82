/**
 * Interactive edits of a key. They are conditional on the element that the user saw, not on the key's
 * version; otherwise nobody could edit one field of a hash while another is being incremented.
 */
import { z } from "zod";
import { type Call, call } from "../../../../api/types/call.ts";
import { randomUUID } from "node:crypto";
import * as hashCalls from "../../../../api/types/hash/calls.ts";
import * as keyCalls from "../../../../api/types/key/calls.ts";
import * as listCalls from "../../../../api/types/list/calls.ts";
import { arrayOf, nothing, orNull } from "../../../../api/types/replies.ts";
import * as setCalls from "../../../../api/types/set/calls.ts";
import * as sortedSetCalls from "../../../../api/types/sorted-set/calls.ts";
import * as streamCalls from "../../../../api/types/stream/calls.ts";
import * as stringCalls from "../../../../api/types/string/calls.ts";
import { unreachable } from "../../../../core/assert.ts";
import { isMerging } from "../../../../core/replication/replications.ts";
import type { Reply } from "../../../../core/reply.ts";
import { HttpProblem, httpProblem, problem } from "../../problems.ts";
import { commandOf, noSuchKey, transact, withoutIdempotencyKey, write, type WriteRequest } from "../calls.ts";
import { bounded, duration, integer, WRITING } from "../inputs.ts";
import { bytes } from "../../../schemas/fields.ts";
import { type DataRoute, route } from "../route.ts";
import { scoreText } from "./elements.ts";
import { type Ask, asking, digestOf, siblingsCall, siblingsOf, summaryOf } from "./shown.ts";

/** Attempts for a key that changes between the check and the write. */
const ATTEMPTS = 20;

const was = z.string().nullable().optional().meta({
  description:
    "The digest that the value must still have; null: there must be none. Default: whatever it is.",
});
const index = z.int().min(0);
const version = z.int().min(0).optional().meta({
  description: "The version that the list must still have. Equal elements cannot be told apart by `was`.",
});

/** In an atomic transaction, a key that is watched at this version only has to be absent. */
const ABSENT = 1;

const op = <Name extends string, Shape extends z.ZodRawShape>(name: Name, shape: Shape) =>
  z.strictObject({ op: z.literal(name), ...shape });

const change = z.discriminatedUnion("op", [
  op("setValue", { value: bytes, was }),
  op("increment", { by: integer }),
  op("setField", { field: bytes, value: bytes, was }),
  op("removeField", { field: bytes, was }),
  op("addMember", { member: bytes, replaces: bytes.optional() }),
  op("removeMember", { member: bytes, was }),
  op("setScore", { member: bytes, score: z.string(), was }),
  op("removeScore", { member: bytes, was }),
  op("pushElement", { value: bytes, at: z.enum(["head", "tail"]) }),
  op("setElement", { index, value: bytes, was, version }),
  op("removeElement", { index, was, version }),
  op("appendEntry", {
    fields: bounded(1000, z.array(z.strictObject({ field: bytes, value: bytes })).min(1)),
  }),
  op("removeEntry", { id: z.string(), was }),
  op("resolve", { token: bytes, value: bytes, field: bytes.optional() }),
  op("expire", { ttl: duration.nullable() }),
  op("rename", { to: bytes }),
]);

const body = z.strictObject({
  change,
  create: z
    .strictObject({ ttl: duration.optional() })
    .optional()
    .meta({ description: "The key must not exist yet. Without this, it must." }),
});

type Request = WriteRequest<z.infer<typeof body>>;

interface Plan {
  readonly calls: readonly Call<unknown>[];
  /** Reads the value that `was` is compared with. */
  readonly present?: Call<Uint8Array | null>;
}

const scoreOf = (member: Uint8Array) => call("zscore", [member], orNull(scoreText));

function planOf({ keyOf, body: { change: edit } }: Request): Plan {
  switch (edit.op) {
    case "setValue":
      return { calls: [call("set", [edit.value, "KEEPTTL"], nothing)], present: stringCalls.get() };
    case "increment":
      return { calls: [stringCalls.increment(edit.by)] };
    case "setField":
      return { calls: [hashCalls.set([[edit.field, edit.value]])], present: hashCalls.get(edit.field) };
    case "removeField":
      return { calls: [hashCalls.remove([edit.field])], present: hashCalls.get(edit.field) };
    case "addMember": {
      const { member, replaces = member } = edit;
      // Add before removing, so that the set never becomes empty and loses its expiry.
      const removal = member.equals(replaces) ? [] : [setCalls.remove([replaces])];
      return { calls: [setCalls.add([member]), ...removal] };
    }
    case "removeMember":
      return {
        calls: [setCalls.remove([edit.member])],
        present: call("sismember", [edit.member], (reply) => (reply === 1 ? edit.member : null)),
      };
    case "setScore":
      return {
        calls: [sortedSetCalls.add([{ member: edit.member, score: Buffer.from(edit.score) }])],
        present: scoreOf(edit.member),
      };
    case "removeScore":
      return { calls: [sortedSetCalls.remove([edit.member])], present: scoreOf(edit.member) };
    case "pushElement":
      return { calls: [listCalls.push(edit.at, [edit.value])] };
    case "setElement":
      return { calls: [listCalls.set(edit.index, edit.value)], present: listCalls.get(edit.index) };
    case "removeElement": {
      // No command removes by index.
      const mark = randomUUID();
      return {
        calls: [listCalls.set(edit.index, mark), listCalls.remove(mark, 1)],
        present: listCalls.get(edit.index),
      };
    }
    case "appendEntry":
      return { calls: [streamCalls.append(edit.fields.map(({ field, value }) => [field, value]))] };
    case "removeEntry": {
      const id = Buffer.from(edit.id);
      return {
        calls: [streamCalls.remove([id])],
        present: call("xrange", [id, id], (reply) => (arrayOf(reply).length > 0 ? id : null)),
      };
    }
    case "resolve":
      return {
        calls: [call(".resolve", [edit.token, edit.value, ...(edit.field ? [edit.field] : [])], nothing)],
      };
    case "expire":
      return { calls: [edit.ttl === null ? keyCalls.persist() : keyCalls.expire(edit.ttl)] };
    case "rename":
      return { calls: [call("renamenx", [keyOf(edit.to)], nothing)] };
    default:
      return unreachable(edit);
  }
}

const taken = (): HttpProblem =>
  httpProblem("precondition-failed", {
    message: "That name is taken.",
    hint: "Choose another, or edit what is there.",
  });

const changed = (): HttpProblem =>
  httpProblem("precondition-failed", {
    message: "It has been changed since you read it.",
    hint: "Read it again.",
  });

const shifted = (): HttpProblem =>
  httpProblem("precondition-failed", {
    message: "The list has shifted, or that element has been changed.",
    hint: "Read it again.",
  });

/** Throws unless the key is as the editor saw it. */
async function verify(
  { body: { change: edit, create } }: Request,
  ask: Ask,
  { present }: Plan,
): Promise<void> {
  const expected = "was" in edit && create === undefined ? edit.was : undefined;
  const replaced = edit.op === "addMember" ? edit.replaces : undefined;
  const [exists, now, isMember] = await Promise.all([
    ask(keyCalls.exists()),
    expected === undefined ? null : present && ask(present),
    replaced && ask(setCalls.has(replaced)),
  ]);
  if (create !== undefined && exists) throw taken();
  if (create === undefined && !exists) throw noSuchKey();
  if (isMember === false) throw changed();
  if ((now instanceof Uint8Array ? digestOf(now) : null) !== (expected ?? null))
    throw expected === null ? taken() : "index" in edit ? shifted() : changed();
}

/** Null: a watched key has changed, and nothing was done. */
async function attempt(
  request: Request,
  calls: readonly Call<unknown>[],
  watchedAt?: number,
): Promise<readonly Reply[] | null> {
  const { key } = request;
  const watched = watchedAt === undefined ? [] : [{ key, version: watchedAt }];
  try {
    return await transact(
      request,
      calls.map((each) => commandOf(key, each)),
      watched,
      { mode: "atomic" },
    );
  } catch (error) {
    if (error instanceof HttpProblem && error.body.error.code === "precondition-failed") return null;
    throw error;
  }
}

async function editAtomically(request: Request, ask: Ask, plan: Plan): Promise<void> {
  const { change: edit, create } = request.body;
  if (create !== undefined) {
    const expiry = create.ttl === undefined ? [] : [keyCalls.expire(create.ttl)];
    if ((await attempt(request, [...plan.calls, ...expiry], ABSENT)) === null) throw taken();
    return;
  }
  const seenVersion = "index" in edit ? edit.version : undefined;
  if (!("was" in edit || "replaces" in edit) && seenVersion === undefined) {
    await verify(request, ask, plan);
    const replies = await attempt(request, plan.calls);
    if (edit.op === "rename" && replies?.[0] === 0) throw taken();
    return;
  }
  // Each attempt watches another version, so a shard would take it for another request under the same key.
  const checked = withoutIdempotencyKey(request);
  for (let left = ATTEMPTS; left > 0; left--) {
    const now = await ask(keyCalls.version());
    await verify(request, ask, plan);
    if (now !== (seenVersion ?? now)) throw shifted();
    if ((await attempt(checked, plan.calls, now)) !== null) return;
  }
  throw httpProblem("precondition-failed", {
    message: "The key changes too often to check what would be overwritten.",
    hint: "Try again, or write it unconditionally.",
  });
}

/** Replicas that merge have no conditions: the check sees only what has arrived by then. */
async function editMerging(request: Request, ask: Ask, plan: Plan): Promise<void> {
  const {
    key,
    body: { change: edit, create },
  } = request;
  if (create?.ttl !== undefined && edit.op !== "setValue")
    throw problem("contradiction", "In a keyspace that merges, only strings can be created with an expiry.");
  await verify(request, ask, plan);
  if (edit.op === "resolve") {
    // A manual resolution should leave one value, not add a sibling.
    const [token] = await ask(siblingsCall(edit.field));
    if (!edit.token.equals(token)) throw changed();
  }
  // Any other write of a register, also of its expiry, would replace all siblings.
  const hasSiblings = async (): Promise<boolean> =>
    request.incoming.keyspace.conflicts === "siblings" &&
    (await siblingsOf(ask, edit.op === "setField" ? edit.field : undefined)) !== undefined;
  const rewrites =
    edit.op === "expire"
      ? (await summaryOf(ask))?.type === "string"
      : edit.op === "setValue" || edit.op === "setField";
  if (rewrites && (await hasSiblings()))
    throw httpProblem("precondition-failed", {
      message: "It has concurrent values, which this would discard.",
      hint: "Resolve them first.",
    });
  // Resolving writes a value without an expiry.
  const ttl = edit.op === "resolve" ? Number(await ask(keyCalls.ttl())) : (create?.ttl ?? -1);
  for (const each of plan.calls) await write(request, commandOf(key, each));
  if (ttl >= 0 && !(await hasSiblings())) await write(request, commandOf(key, keyCalls.expire(ttl)));
}

export const editRoute: DataRoute = route("POST /keys/{key}/edit", {
  id: "editKey",
  group: "Browsing",
  summary: "Change a key or one of its elements, unless somebody else has",
  description:
    "The key keeps its expiry. Check and change are one atomic step, except in keyspaces that merge. " +
    "If other parts of the key change meanwhile, it makes up to 20 attempts. " +
    "An edit with `was` or `replaces` needs no idempotency key: its repetition is refused.",
  query: WRITING,
  headers: ["idempotency-key"],
  body,
  answers: {
    204: { description: "Done.", schema: null },
    404: { description: "There is no such key.", schema: null },
    412: { description: "It has changed, or the name is taken; nothing was done.", schema: null },
  },
  async run(request) {
    const ask = asking(request, request.key);
    const edit = isMerging(request.incoming.keyspace.replication) ? editMerging : editAtomically;
    await edit(request, ask, planOf(request));
    return { status: 204 };
  },
});
