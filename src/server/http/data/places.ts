/** HTTP routes for geospatial indexes: sorted sets whose scores encode coordinates. */
import { z } from "zod";
import { ask, malformed, operationKind, type OperationKind, operationRoutes, read } from "./calls.ts";
import { bytesOut, decimal, jsonOf, PAGING, READING } from "./inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { answering, type DataRoute, decodeName, route } from "./route.ts";
import * as sortedSetCalls from "../../../api/types/sorted-set/calls.ts";

const group = "Sorted sets";

const place = z.strictObject({ longitude: z.number(), latitude: z.number() });
const degrees = decimal.meta({ description: "Of the centre, in degrees." });
const metres = decimal.optional().meta({ description: "In metres. Give `radius`, or `width` and `height`." });

export const placeOperations = {
  addPlaces: operationKind({
    takes: { places: z.array(place.extend({ member: bytes })).min(1) },
    call: ({ places }) => sortedSetCalls.addPlaces(places, ["countChanged"]),
    gives: z.strictObject({ changed: z.int() }),
    result: (changed) => ({ changed }),
  }),
} satisfies Record<string, OperationKind>;

const nearby = route("GET /sorted-sets/{key}/places", {
  id: "listNearby",
  group,
  summary: "Find the members within a circle or a box",
  query: {
    ...READING,
    longitude: degrees,
    latitude: degrees,
    radius: metres,
    width: metres,
    height: metres,
    limit: PAGING.limit,
  },
  answers: answering("The nearest first, with distances in metres.", {
    places: z.array(place.extend({ member: bytesOut, distance: z.number() })),
  }),
  async run(request) {
    const { longitude, latitude, radius, width, height, limit } = request.query;
    const sides = [width, height].filter((side) => side !== undefined);
    if (sides.length !== (radius === undefined ? 2 : 0))
      throw malformed("the query", "give radius, or width and height");
    const shape = radius === undefined ? { width: width!, height: height! } : { radius };
    const found = await ask(read, request, sortedSetCalls.nearby({ longitude, latitude }, shape, limit));
    const places = found.map((one) => ({ ...one, member: jsonOf(one.member) }));
    return { body: { places } };
  },
});

const placeOfMember = route("GET /sorted-sets/{key}/members/{member}/place", {
  id: "getPlace",
  group,
  summary: "Read a member's place",
  query: READING,
  answers: answering("Null if it is no member.", { place: place.nullable() }),
  run: async (request) => ({
    body: { place: await ask(read, request, sortedSetCalls.place(request.element("member"))) },
  }),
});

const distance = route("GET /sorted-sets/{key}/members/{member}/distance", {
  id: "getDistance",
  group,
  summary: "Measure the distance between two members",
  query: {
    ...READING,
    to: z.string().min(1).meta({ description: "The other member, encoded like the first." }),
  },
  answers: answering("In metres; null unless both are members.", { distance: z.number().nullable() }),
  async run(request) {
    const other = decodeName(request.query.to, "to", request.query.keyEncoding);
    const call = sortedSetCalls.distance([request.element("member"), other]);
    return { body: { distance: await ask(read, request, call) } };
  },
});

const change = operationRoutes(group, "/sorted-sets", placeOperations);

export const placeRoutes: readonly DataRoute[] = [
  change("places", "addPlaces", "Give members their places", "How many are new or have moved."),
  nearby,
  placeOfMember,
  distance,
];
