/** One key of any type: what it holds, and where. */
import { z } from "zod";
import { call } from "../../../../api/types/call.ts";
import * as keyCalls from "../../../../api/types/key/calls.ts";
import { bytesOf } from "../../../../api/types/replies.ts";
import { promisesOf } from "../../../../core/replication/replications.ts";
import { problem } from "../../problems.ts";
import { noSuchKey } from "../calls.ts";
import { COMMON, cursorOut, PAGING, READING } from "../inputs.ts";
import { answering, type DataRoute, route } from "../route.ts";
import { element, elementPage } from "./elements.ts";
import { asking, show, shown, SHOWN_BYTES, siblings, siblingsOf, summary, summaryOf } from "./shown.ts";
import { match, patternOf } from "./walk.ts";

const inspect = route("GET /keys/{key}/contents", {
  id: "inspectKey",
  group: "Browsing",
  summary: "A key of any type, with its value or a page of its elements",
  description:
    "Values are cut at 256 KiB, and a page ends after 1 MiB. Sorted sets come by score, streams the latest first. " +
    "`match` selects fields and members; lists and streams ignore it. A page is made of several reads, so it is no snapshot.",
  query: { ...READING, ...PAGING, match },
  answers: {
    200: {
      description: "The key.",
      schema: summary.extend({
        value: shown.optional(),
        siblings,
        version: z.int().optional().meta({ description: "Of a list, from before its elements were read." }),
        elements: z.array(element),
        cursor: cursorOut,
      }),
    },
    404: { description: "There is no such key.", schema: null },
  },
  async run(request) {
    const { query, incoming, key } = request;
    const ask = asking(request, key);
    const found = await summaryOf(ask);
    if (found === null) throw noSuchKey();
    const withSiblings = incoming.keyspace.conflicts === "siblings";
    const wanted = { pattern: patternOf(query), cursor: query.cursor, limit: query.limit, withSiblings };
    const version = found.type === "list" ? await ask(keyCalls.version()) : undefined;
    const body = { ...found, version, ...(await elementPage(ask, found.type, wanted)) };
    if (found.type !== "string") return { body };
    // One byte more than is shown tells whether that is all.
    const head = await ask(call("getrange", [0, SHOWN_BYTES], bytesOf));
    const value = show(head, head.length > SHOWN_BYTES ? { size: found.size ?? head.length } : {});
    return { body: { ...body, value, siblings: withSiblings ? await siblingsOf(ask) : undefined } };
  },
});

const locate = route("GET /keys/{key}/location", {
  id: "locateKey",
  group: "Browsing",
  summary: "The shard of a key, its replicas and its leader",
  description:
    "As this node knows them: it answers also while the shard does not, and for keys that do not exist.",
  query: COMMON,
  answers: answering("Nodes by their names.", {
    shard: z.int(),
    group: z.int(),
    leaderless: z.boolean().meta({ description: "Its protocol needs no leader." }),
    leader: z.string().nullable(),
    replicas: z.array(z.strictObject({ node: z.string(), up: z.boolean() })),
  }),
  async run({ incoming: { node, keyspace }, key }) {
    const group = node.groupOfKey(key, 0);
    const found = keyspace.shardList.find((each) => each.group === group);
    if (found === undefined) throw problem("unknown-keyspace", `There is no keyspace "${keyspace.name}".`);
    const holders = node.nodes().filter(({ id }) => found.replicas.includes(id));
    const leaderless = !promisesOf(keyspace.replication).leader;
    const leader = leaderless ? undefined : node.nodes().find(({ id }) => id === found.leader);
    const replicas = holders.map(({ name, up }) => ({ node: name, up }));
    return { body: { shard: found.shard, group, leaderless, leader: leader?.name ?? null, replicas } };
  },
});

export const inspectRoutes: readonly DataRoute[] = [inspect, locate];
