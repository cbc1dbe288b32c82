/** Locks, and with them elections and ephemeral keys: docs/guides/locks.md. */
import { z } from "zod";
import { binaryString } from "../../../core/bytes.ts";
import { MAX_HOLDERS } from "../../../api/types/lock/limits.ts";
import * as lockCalls from "../../../api/types/lock/calls.ts";
import { ask, block, malformed, read, write } from "./calls.ts";
import { bytesOut, COMMON, cursorOut, duration, jsonOf, wait } from "./inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { describedPage, LISTING } from "./keys.ts";
import { answering, type DataRoute, route } from "./route.ts";

const group = "Locks";

const token = z.int().min(1).meta({ description: "The fencing token: greater for each new holder." });
const ttl = duration.meta({ description: "The lease, such as 10s: from 100ms to 7d." });
const value = bytes
  .optional()
  .meta({ description: "For observers, such as a leader's address. At most 8 KiB." });

const acquire = route("POST /locks/{key}/acquire", {
  id: "acquireLock",
  group,
  summary: "Take a lock",
  description:
    "Fails with `locked`, which names the holder. With `wait`, the request waits in line for so long. It can be repeated: " +
    "an owner who holds the lock gets the same token and a fresh lease.",
  query: { ...COMMON, wait: wait.optional() },
  body: z.strictObject({
    owner: z.string().meta({ description: "A name that no other contender uses." }),
    ttl,
    shared: z.boolean().default(false).meta({ description: "A read lock." }),
    permits: z.int().min(1).max(MAX_HOLDERS).optional().meta({ description: "A semaphore for so many." }),
    value,
  }),
  answers: answering("The fence: the lock's key with the prefix of its keyspace, and the token.", {
    key: bytesOut,
    token,
  }),
  async run(request) {
    const { key, body, query } = request;
    if (body.shared && body.permits !== undefined) throw malformed("permits", "a shared lock has none");
    const call = lockCalls.acquire(Buffer.from(body.owner), body.ttl, { ...body, wait: query.wait });
    const granted = await ask(block, request, call);
    return { body: { key: jsonOf(key), token: granted } };
  },
});

const renew = route("POST /locks/{key}/renew", {
  id: "renewLock",
  group,
  summary: "Start the lease of a lock anew",
  description: "Fails with `fenced` when the lease has ended.",
  query: COMMON,
  body: z.strictObject({ token, ttl, value }),
  answers: { 204: { description: "Renewed.", schema: null } },
  async run(request) {
    const { body } = request;
    await ask(write, request, lockCalls.renew(body.token, body.ttl, body.value));
    return { status: 204 };
  },
});

const release = route("POST /locks/{key}/release", {
  id: "releaseLock",
  group,
  summary: "Give a lock up",
  query: COMMON,
  headers: ["idempotency-key"],
  body: z.strictObject({ token }),
  answers: answering("Whether the token held it.", { released: z.boolean() }),
  async run(request) {
    const released = await ask(write, request, lockCalls.release(request.body.token));
    return { body: { released } };
  },
});

const check = route("GET /locks/{key}/check", {
  id: "checkLock",
  group,
  summary: "Ask whether a token holds its lock",
  description: "Fails with `fenced` if it does not. To make a write depend on it, use a transaction.",
  query: { ...COMMON, token: z.string().meta({ description: "The fencing token." }) },
  answers: { 204: { description: "It holds the lock.", schema: null } },
  async run(request) {
    await ask(read, request, lockCalls.check(request.query.token));
    return { status: 204 };
  },
});

const holder = z.strictObject({
  owner: bytesOut,
  token,
  permits: z.int(),
  ttl: z.int().meta({ description: "Milliseconds that are left of its lease." }),
  value: bytesOut,
});

const listed = z.strictObject({
  key: bytesOut,
  holder: holder.omit({ value: true }).nullable().describe("The oldest; null while it passes to a waiter."),
  holders: z.int(),
  waiting: z.int(),
});

const list = route("GET /locks", {
  id: "listLocks",
  group,
  summary: "List the locks that are held or waited for",
  description:
    "Other keys add nothing to its cost. Pages can be short or empty: only a null cursor marks the end.",
  query: LISTING,
  answers: answering("A page of locks.", { locks: z.array(listed), cursor: cursorOut }),
  async run(request) {
    const { described, cursor } = await describedPage(request, "lock", async (key) => {
      const { holders, waiting } = await ask(read, { ...request, key }, lockCalls.info());
      const [first] = holders;
      const oldest = first && {
        owner: jsonOf(first.owner),
        token: first.token,
        permits: first.permits,
        ttl: first.ttl,
      };
      return { holder: oldest ?? null, holders: holders.length, waiting };
    });
    return { body: { locks: described, cursor } };
  },
});

const inspect = route("GET /locks/{key}", {
  id: "getLock",
  group,
  summary: "Read or observe the holders of a lock",
  description: "With `after` and `wait`, it answers when the state is another one, or when the time is over.",
  query: {
    ...COMMON,
    after: z.string().optional().meta({ description: "The `state` of the previous answer." }),
    wait: wait.optional(),
  },
  answers: answering("The holders, the oldest first; none if the lock is free.", {
    state: z.string(),
    holders: z.array(holder),
    waiting: z.int(),
  }),
  async run(request) {
    const { query } = request;
    if ((query.after === undefined) !== (query.wait === undefined))
      throw malformed("the query", "after and wait go together");
    const info = await ask(block, request, lockCalls.info(query));
    const holders = info.holders.map((one) => ({
      ...one,
      owner: jsonOf(one.owner),
      value: jsonOf(one.value),
    }));
    return { body: { ...info, state: binaryString(info.state), holders } };
  },
});

export const lockRoutes: readonly DataRoute[] = [list, acquire, renew, release, check, inspect];
