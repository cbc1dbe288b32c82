/** Unions, intersections and differences of sets and sorted sets, in any shards of a keyspace. */
import { z } from "zod";
import { entriesOf } from "../../../api/types/sorted-set/calls.ts";
import type { Word } from "../../../api/types/call.ts";
import { bytesListOf } from "../../../api/types/replies.ts";
import { type Combination, combine, weightingWords } from "../../../api/types/set/combining.ts";
import { ask, malformed, read, write } from "./calls.ts";
import { bounded, bytes, bytesOut, decimal, jsonOf, READING, WRITING } from "./inputs.ts";
import { type Checked, type DataRoute, decodeName, route } from "./route.ts";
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

const READ = {
  method: "GET",
  body: "none",
  summary: "Read the union, intersection or difference with other keys",
} as const;
const STORE = {
  method: "POST",
  summary: "Replace the key by the union, intersection or difference of others",
  query: WRITING,
  headers: ["idempotency-key", "kvorum-fence"],
  answers: { 200: { description: "The size of the result.", schema: z.strictObject({ size: z.int() }) } },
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
  route(
    {
      ...READ,
      path: "/sets/{key}/combine",
      id: "combineSets",
      group: "Sets",
      query: QUERY,
      answers: {
        200: { description: "The whole result.", schema: z.strictObject({ members: z.array(bytesOut) }) },
      },
    },
    async (request) => {
      const reply = await ask(read, request, combine("s", request.query.how, sourcesOf(request)));
      return { body: { members: bytesListOf(reply).map(jsonOf) } };
    },
  ),
  route(
    { ...STORE, path: "/sets/{key}/store", id: "storeSet", group: "Sets", body: z.strictObject(BODY) },
    async (request) => {
      const { key, keyOf, body } = request;
      const call = combine("s", body.how, body.sources.map(keyOf), { destination: key });
      return { body: { size: await ask(write, request, call) } };
    },
  ),
  route(
    {
      ...READ,
      path: "/sorted-sets/{key}/combine",
      id: "combineSortedSets",
      group: "Sorted sets",
      query: {
        ...QUERY,
        weights: repeated(decimal)
          .optional()
          .meta({ description: "Once for each key: a factor for its scores." }),
        aggregate,
      },
      answers: { 200: { description: "The whole result, the lowest score first.", schema: ENTRIES.gives } },
    },
    async (request) => {
      const { query } = request;
      const sources = sourcesOf(request);
      const call = combine("z", query.how, sources, { words: [...weighted(sources, query), "withscores"] });
      return { body: ENTRIES.result(entriesOf(await ask(read, request, call))) };
    },
  ),
  route(
    {
      ...STORE,
      path: "/sorted-sets/{key}/store",
      id: "storeSortedSet",
      group: "Sorted sets",
      body: z.strictObject({ ...BODY, weights: z.array(z.number()).optional(), aggregate }),
    },
    async (request) => {
      const { key, keyOf, body } = request;
      const sources = body.sources.map(keyOf);
      const call = combine("z", body.how, sources, { destination: key, words: weighted(sources, body) });
      return { body: { size: await ask(write, request, call) } };
    },
  ),
];
