/** Unions, intersections and differences of sets and sorted sets, in any shards of a keyspace. */
import { z } from "zod";
import { entriesOf } from "../../../api/types/sorted-set/calls.ts";
import type { SetReply } from "../../../core/reply.ts";
import { commandCall, malformed, read, write } from "./calls.ts";
import { bounded, bytes, bytesOut, decimal, jsonOf, READING, WRITING } from "./inputs.ts";
import { type Checked, type DataRoute, decodeName, route } from "./route.ts";
import { ENTRIES } from "./sorted-sets.ts";

const VERBS = { union: "union", intersection: "inter", difference: "diff" } as const;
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
  readonly how: keyof typeof VERBS;
  readonly weights?: readonly number[] | undefined;
  readonly aggregate?: string | undefined;
}

function weighted(sources: readonly Uint8Array[], given: Weighting): (Uint8Array | string | number)[] {
  const { weights } = given;
  const words = [
    ...(weights ? ["weights", ...weights] : []),
    ...(given.aggregate ? ["aggregate", given.aggregate] : []),
  ];
  if (given.how === "difference" && words.length > 0)
    throw malformed("how", "a difference takes neither weights nor aggregate");
  if (weights && weights.length !== sources.length) throw malformed("weights", "expected one for each key");
  return [sources.length, ...sources, ...words];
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
      const reply = await read(request, commandCall(`s${VERBS[request.query.how]}`, sourcesOf(request)));
      return { body: { members: ((reply as SetReply).members as Uint8Array[]).map(jsonOf) } };
    },
  ),
  route(
    { ...STORE, path: "/sets/{key}/store", id: "storeSet", group: "Sets", body: z.strictObject(BODY) },
    async (request) => {
      const { key, keyOf, body } = request;
      const call = commandCall(`s${VERBS[body.how]}store`, key, body.sources.map(keyOf));
      return { body: { size: await write(request, call) } };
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
      const call = commandCall(`z${VERBS[query.how]}`, weighted(sourcesOf(request), query), "withscores");
      return { body: ENTRIES.result(entriesOf(await read(request, call))) };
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
      const call = commandCall(`z${VERBS[body.how]}store`, key, weighted(body.sources.map(keyOf), body));
      return { body: { size: await write(request, call) } };
    },
  ),
];
