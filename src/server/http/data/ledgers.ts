/** Ledgers: appending, reading, and proofs for callers that verify by themselves. */
import { z } from "zod";
import { MAX_CHECKED_ENTRIES, MAX_ENTRIES } from "../../../api/types/ledger/limits.ts";
import type { RawEntry } from "../../../api/types/ledger/verify.ts";
import { httpProblem } from "../problems.ts";
import { ask, operationKind, operationRoutes, read } from "./calls.ts";
import { bounded, bytesOut, cursorOut, jsonOf, PAGING, READING } from "./inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { describedPage, LISTING } from "./keys.ts";
import { answering, check, route } from "./route.ts";
import * as ledgerCalls from "../../../api/types/ledger/calls.ts";

const group = "Ledgers";

const whole = z
  .string()
  .regex(/^\d{1,15}$/, "expected a whole number from 0")
  .transform(Number);
const size = whole.optional().describe("Of an earlier head. Default: the present one.");
const hash = z.string().describe("64 hexadecimal digits.");
const HEAD = { size: z.int(), root: hash };
const ENTRY = { index: z.int(), time: z.int(), previous: hash, hash, data: bytesOut };

const entryOut = (entry: RawEntry) => ({ ...entry, data: jsonOf(entry.data) });

export const ledgerOperations = {
  appendToLedger: operationKind({
    takes: {
      data: z.union(
        [bytes, bounded(MAX_ENTRIES, z.array(bytes).min(1))],
        `expected text, { "base64": "…" }, or a list of 1 to ${MAX_ENTRIES} of them`,
      ),
      ifSize: z.int().min(0).optional().describe("Only while the ledger has so many entries."),
    },
    call: ({ data, ifSize }) => ledgerCalls.append(Array.isArray(data) ? data : [data], ifSize),
    gives: z.strictObject({ index: z.int(), hash }),
    result: (appended) => appended,
  }),
};

const change = operationRoutes(group, "/ledgers", {
  ...ledgerOperations,
  dropLedger: operationKind({
    takes: { root: hash },
    call: ({ root }) => ledgerCalls.drop(Buffer.from(root)),
    gives: z.strictObject({ dropped: z.boolean() }),
    result: (dropped) => ({ dropped }),
  }),
});

const list = route("GET /ledgers", {
  id: "listLedgers",
  group,
  summary: "List ledgers with their heads",
  query: LISTING,
  answers: answering("A page, which can be short or empty: only a null cursor marks the end.", {
    ledgers: z.array(z.strictObject({ key: bytesOut, ...HEAD })),
    cursor: cursorOut,
  }),
  async run(request) {
    const { described, cursor } = await describedPage(request, "ledger", (key) =>
      ask(read, { ...request, key }, ledgerCalls.head()),
    );
    return { body: { ledgers: described, cursor } };
  },
});

const head = route("GET /ledgers/{key}", {
  id: "getLedgerHead",
  group,
  summary: "Read the head of a ledger",
  query: { ...READING, size },
  answers: answering("A ledger that does not exist is empty.", HEAD),
  run: async (request) => ({
    body: await ask(read, request, ledgerCalls.head(request.query.size)),
  }),
});

const entries = route("GET /ledgers/{key}/entries", {
  id: "listLedgerEntries",
  group,
  summary: "Read entries in order",
  query: { ...READING, from: whole.default(0).describe("The first index."), limit: PAGING.limit },
  answers: answering("A page ends after 1 MiB; an empty one marks the end.", {
    entries: z.array(z.strictObject(ENTRY)),
  }),
  async run(request) {
    const { from, limit } = request.query;
    const page = await ask(read, request, ledgerCalls.range(from, from + limit - 1));
    return { body: { entries: page.map(entryOut) } };
  },
});

const receipt = route("GET /ledgers/{key}/entries/{index}", {
  id: "getLedgerReceipt",
  group,
  summary: "Read an entry with its inclusion proof",
  query: { ...READING, size },
  answers: answering("A receipt.", { ...ENTRY, head: z.strictObject(HEAD), proof: z.array(hash) }),
  async run(request) {
    const index = check(whole, request.incoming.params["index"], "the index");
    const found = await ask(read, request, ledgerCalls.inclusion(index, { size: request.query.size }));
    if (found === null) throw httpProblem("no-such-key", { message: `There is no entry ${index}.` });
    const { entries: proven, ...evidence } = found;
    return { body: { ...entryOut(proven[0]!), ...evidence } };
  },
});

const consistency = route("GET /ledgers/{key}/consistency", {
  id: "getLedgerConsistency",
  group,
  summary: "Prove that a head extends an earlier one",
  query: { ...READING, from: whole.describe("The size of the head that is extended."), size },
  answers: answering("The proof is null if the ledger is shorter than `from`.", {
    head: z.strictObject(HEAD),
    proof: z.array(hash).nullable(),
  }),
  run: async (request) => ({
    body: await ask(read, request, ledgerCalls.extension(request.query.from, request.query.size)),
  }),
});

const verify = route("GET /ledgers/{key}/verify", {
  id: "verifyLedger",
  group,
  summary: "Let a replica recompute its hashes",
  description:
    "With `consistency=stale` it is the replica at this node. While the state is `more`, go on with `index` as `from`.",
  query: {
    ...READING,
    from: whole.default(0).describe("The first index."),
    count: whole.optional().describe(`At most ${MAX_CHECKED_ENTRIES}, the default.`),
  },
  answers: answering("If the state is `damaged`, `index` is the first entry that does not fit.", {
    state: z.enum(["ok", "more", "damaged"]),
    index: z.int(),
    size: z.int(),
    problem: z.string().nullable(),
    group: z.int().nullable().describe("Of the ledger's shard, for comparing its replicas."),
  }),
  async run(request) {
    const { key, query, incoming } = request;
    const step = await ask(read, request, ledgerCalls.verify(query.from, query.count));
    return { body: { ...step, group: incoming.node.groupOfKey(key, 0) } };
  },
});

export const ledgerRoutes = [
  list,
  head,
  entries,
  receipt,
  consistency,
  verify,
  change("append", "appendToLedger", "Append one entry, or several in one step", "Of the last entry."),
  change(
    "drop",
    "dropLedger",
    "Remove a whole ledger, if this is its present root",
    "False if there was none.",
  ),
];
