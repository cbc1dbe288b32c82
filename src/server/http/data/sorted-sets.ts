/** Members in the order of their scores. */
import { z } from "zod";
import { lexBounds } from "../../../core/keys/lex-bounds.ts";
import { parseDouble } from "../../../data/types/sorted-set/scores.ts";
import { ask, operationKind, type OperationKind, operationRoutes, read, REMOVED } from "./calls.ts";
import { bytesOut, jsonOf, PAGING, READING } from "./inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { answering, type DataRoute, route } from "./route.ts";
import * as sortedSetCalls from "../../../api/types/sorted-set/calls.ts";

const group = "Sorted sets";

const score = z.union([z.number(), z.enum(["inf", "-inf"])], 'expected a number, "inf" or "-inf"');
const scoreOut = (value: number): z.infer<typeof score> =>
  Number.isFinite(value) ? value : value > 0 ? "inf" : "-inf";

const BOUND_EXPECTED = "expected a score such as 1.5 or -inf, or (1.5 to exclude it";
// In a query, the plus of +inf arrives as a space.
const bound = z
  .string()
  .trim()
  .refine((text) => parseDouble(Buffer.from(text.replace(/^\(/, ""))) !== undefined, BOUND_EXPECTED)
  .meta({ description: "A score, `-inf` or `inf`; excluded if `(` stands before it." });
const jsonBound = z.union([z.number(), bound], BOUND_EXPECTED);
const BOUNDS = { min: bound.default("-inf"), max: bound.default("inf") };
const order = z
  .enum(["asc", "desc"])
  .default("asc")
  .meta({ description: "`desc` begins with the highest score." });

const PAGE = {
  order,
  limit: PAGING.limit,
  offset: z
    .string()
    .regex(/^\d{1,15}$/, "expected a whole number")
    .transform(Number)
    .default(0)
    .meta({ description: "Members to skip." }),
};

const pageOf = (query: z.infer<z.ZodObject<typeof PAGE>>): sortedSetCalls.Page => ({
  reverse: query.order === "desc",
  offset: query.offset,
  limit: query.limit,
});

const textBound = (description: string) => z.string().optional().meta({ description });
const TEXT_BOUNDS = {
  prefix: textBound("What members begin with."),
  min: textBound("The lowest member."),
  max: textBound("The highest member."),
  above: textBound("Members come after this one."),
  below: textBound("Members come before this one."),
};
const utf8 = (text: string): Uint8Array => Buffer.from(text);

export const ENTRIES = {
  gives: z.strictObject({ entries: z.array(z.strictObject({ member: bytesOut, score })) }),
  result: (entries: readonly sortedSetCalls.Scored[]) => ({
    entries: entries.map((entry) => ({ member: jsonOf(entry.member), score: scoreOut(entry.score) })),
  }),
};

export const sortedSetOperations = {
  addScores: operationKind({
    takes: {
      entries: z.array(z.strictObject({ member: bytes, score })).min(1),
      only: z.enum(["new", "existing", "higher", "lower"]).optional().meta({
        description: "Which members or scores are written. `higher` and `lower` also add new members.",
      }),
    },
    call: ({ entries, only }) =>
      sortedSetCalls.add(entries, only ? ["countChanged", only] : ["countChanged"]),
    gives: z.strictObject({ changed: z.int() }),
    result: (changed) => ({ changed }),
  }),
  incrementScore: operationKind({
    takes: { member: bytes, by: score.default(1) },
    call: ({ member, by }) => sortedSetCalls.increment(member, by),
    gives: z.strictObject({ score }),
    result: (sum) => ({ score: scoreOut(sum) }),
  }),
  removeScores: operationKind({
    takes: { members: z.array(bytes).min(1) },
    call: ({ members }) => sortedSetCalls.remove(members),
    ...REMOVED,
  }),
  removeScoreRange: operationKind({
    takes: { min: jsonBound, max: jsonBound },
    call: ({ min, max }) => sortedSetCalls.removeByScore([min, max]),
    ...REMOVED,
  }),
  removeTextRange: operationKind({
    takes: { range: z.strictObject(TEXT_BOUNDS) },
    call: (given) => sortedSetCalls.removeByText(lexBounds(given.range, utf8)),
    ...REMOVED,
  }),
  popScores: operationKind({
    takes: { count: z.int().min(1).max(1000).default(1), order },
    call: (given) => sortedSetCalls.pop(given.count, given.order === "desc"),
    ...ENTRIES,
  }),
} satisfies Record<string, OperationKind>;

const change = operationRoutes(group, "/sorted-sets", sortedSetOperations);

const range = route("GET /sorted-sets/{key}", {
  id: "listScores",
  group,
  summary: "List members in the order of their scores",
  query: {
    ...READING,
    ...BOUNDS,
    ...PAGE,
  },
  answers: { 200: { description: "None if the key does not exist.", schema: ENTRIES.gives } },
  async run(request) {
    const { query } = request;
    const call = sortedSetCalls.zrangeByScore([query.min, query.max], pageOf(query));
    return { body: ENTRIES.result(await ask(read, request, call)) };
  },
});

const count = route("GET /sorted-sets/{key}/count", {
  id: "countScores",
  group,
  summary: "Count members",
  query: { ...READING, ...BOUNDS },
  answers: answering("How many lie within the bounds.", { count: z.int() }),
  async run(request) {
    const { min, max } = request.query;
    return { body: { count: await ask(read, request, sortedSetCalls.countByScore([min, max])) } };
  },
});

const textRange = route("GET /sorted-sets/{key}/by-text", {
  id: "listByText",
  group,
  summary: "List members that all have the same score, in the order of their bytes",
  query: { ...READING, ...TEXT_BOUNDS, ...PAGE },
  answers: answering("Those within all bounds.", { members: z.array(bytesOut) }),
  async run(request) {
    const call = sortedSetCalls.zrangeByText(lexBounds(request.query, utf8), pageOf(request.query));
    return { body: { members: (await ask(read, request, call)).map(jsonOf) } };
  },
});

const textCount = route("GET /sorted-sets/{key}/by-text/count", {
  id: "countByText",
  group,
  summary: "Count members that all have the same score, by their bytes",
  query: { ...READING, ...TEXT_BOUNDS },
  answers: count.answers,
  run: async (request) => ({
    body: {
      count: await ask(read, request, sortedSetCalls.countByText(lexBounds(request.query, utf8))),
    },
  }),
});

const scoreOfMember = route("GET /sorted-sets/{key}/members/{member}", {
  id: "getScore",
  group,
  summary: "Read a member's score",
  query: READING,
  answers: answering("Null if it is no member.", { score: score.nullable() }),
  async run(request) {
    const found = await ask(read, request, sortedSetCalls.score(request.element("member")));
    return { body: { score: found === null ? null : scoreOut(found) } };
  },
});

const rank = route("GET /sorted-sets/{key}/members/{member}/rank", {
  id: "getRank",
  group,
  summary: "Count the members before this one",
  query: { ...READING, order },
  answers: answering("Null if it is no member.", { rank: z.int().nullable() }),
  async run(request) {
    const call = sortedSetCalls.rank(request.element("member"), request.query.order === "desc");
    return { body: { rank: await ask(read, request, call) } };
  },
});

export const sortedSetRoutes: readonly DataRoute[] = [
  range,
  count,
  textRange,
  textCount,
  scoreOfMember,
  rank,
  change("add", "addScores", "Give members their scores", "How many are new or have another score."),
  change("increment", "incrementScore", "Add to a member's score", "The new score."),
  change("remove", "removeScores", "Remove members", "How many existed."),
  change("remove-range", "removeScoreRange", "Remove the members between two scores", "How many there were."),
  change(
    "by-text/remove",
    "removeTextRange",
    "Remove members that all have the same score, by their bytes",
    "How many there were.",
  ),
  change("pop", "popScores", "Take out the lowest or highest members", "What was taken."),
];
