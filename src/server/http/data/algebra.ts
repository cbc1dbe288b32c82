/** Unions, intersections and differences of sets and sorted sets, in any shards of a keyspace. */
import { z } from "zod";
import { entriesOf } from "../../../api/types/sorted-set/calls.ts";
import type { Word } from "../../../api/types/call.ts";
import { bytesListOf } from "../../../api/types/replies.ts";
import { type Combination, combine, weightingWords } from "../../../api/types/set/combining.ts";
import { ask, malformed, read, write } from "./calls.ts";
import { bounded, bytesOut, decimal, jsonOf, READING, WRITING } from "./inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { answering, type Checked, type DataRoute, decodeName, route } from "./route.ts";
import { ENTRIES } from "./sorted-sets.ts";

const MAX_SOURCES = 1000;

const how = z
  .enum(["union", "intersection", "difference"])
  .meta({ description: "A difference is what the first has and no other." });
const aggregate = z
  .enum(["sum", "min", "max"])
  .optional()
  .meta({ description: "Of a member's weighted scores. Default: sum." });

/** A query parameter that may be given several times. */
const repeated = <Item extends z.ZodType>(item: Item) =>
  z.preprocess((given) => (typeof given === "string" ? [given] : given), z.array(item).max(MAX_SOURCES));

const QUERY = {
  ...READING,
  how,
  with: repeated(z.string().min(1)).meta({
    description: "Once for each further key, encoded like the first.",
  }),
};
const BODY = { how, sources: bounded(MAX_SOURCES, z.array(bytes).min(1)) };

const READ_SUMMARY = "Read the union, intersection or difference with other keys";
const STORE = {
  summary: "Replace the key by the union, intersection or difference of others",
  query: WRITING,
  headers: ["idempotency-key", "kvorum-fence"],
  answers: answering("The size of the result.", { size: z.int() }),
} as const;

const sourcesOf = ({
  key,
  keyOf,
  query,
}: Checked<z.infer<z.ZodObject<typeof QUERY>>, unknown>): Uint8Array[] => [
  key,
  ...query.with.map((other) => keyOf(decodeName(other, "with", query.keyEncoding))),
];

interface Weighting {
  readonly how: Combination;
  readonly weights?: readonly number[] | undefined;
  readonly aggregate?: string | undefined;
}

function weighted(sources: readonly Uint8Array[], given: Weighting): Word[] {
  const { weights } = given;
  const words = weightingWords(weights, given.aggregate);
  if (given.how === "difference" && words.length > 0)
    throw malformed("how", "a difference takes neither weights nor aggregate");
  if (weights && weights.length !== sources.length) throw malformed("weights", "expected one for each key");
  return words;
}

export const algebraRoutes: readonly DataRoute[] = [
  route("GET /sets/{key}/combine", {
    id: "combineSets",
    group: "Sets",
    summary: READ_SUMMARY,
    query: QUERY,
    answers: answering("The whole result.", { members: z.array(bytesOut) }),
    async run(request) {
      const reply = await ask(read, request, combine("s", request.query.how, sourcesOf(request)));
      return { body: { members: bytesListOf(reply).map(jsonOf) } };
    },
  }),
  route("POST /sets/{key}/store", {
    ...STORE,
    id: "storeSet",
    group: "Sets",
    body: z.strictObject(BODY),
    async run(request) {
      const { key, keyOf, body } = request;
      const call = combine("s", body.how, body.sources.map(keyOf), { destination: key });
      return { body: { size: await ask(write, request, call) } };
    },
  }),
  route("GET /sorted-sets/{key}/combine", {
    id: "combineSortedSets",
    group: "Sorted sets",
    summary: READ_SUMMARY,
    query: {
      ...QUERY,
      weights: repeated(decimal)
        .optional()
        .meta({ description: "Once for each key: a factor for its scores." }),
      aggregate,
    },
    answers: { 200: { description: "The whole result, the lowest score first.", schema: ENTRIES.gives } },
    async run(request) {
      const { query } = request;
      const sources = sourcesOf(request);
      const call = combine("z", query.how, sources, { words: [...weighted(sources, query), "withscores"] });
      return { body: ENTRIES.result(entriesOf(await ask(read, request, call))) };
    },
  }),
  route("POST /sorted-sets/{key}/store", {
    ...STORE,
    id: "storeSortedSet",
    group: "Sorted sets",
    body: z.strictObject({ ...BODY, weights: z.array(z.number()).optional(), aggregate }),
    async run(request) {
      const { key, keyOf, body } = request;
      const sources = body.sources.map(keyOf);
      const call = combine("z", body.how, sources, { destination: key, words: weighted(sources, body) });
      return { body: { size: await ask(write, request, call) } };
    },
  }),
];
