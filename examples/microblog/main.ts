/** `npm run example microblog`: the front end. It keeps no state, and passes every request on to the replicas. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { connect } from "kvorum/client";
import { z } from "zod";
import { createReactSite } from "../web/react.ts";
import { closeOnSignal, CONNECT_MS, settings, START_MS } from "../web/run.ts";
import { listen, pageOf, Refusal } from "../web/site.ts";
import { homeOf, keyspaces, publish, setFollowing } from "./blog.ts";
import { replicaReader, verdictOn } from "./replicas.ts";

/** Names are part of keys, so each gets one spelling. Many scripts write their vowels as marks (`\p{M}`). */
const NAME = z
  .string()
  .trim()
  .normalize()
  .regex(
    /^[\p{L}\p{N}_][\p{L}\p{M}\p{N}_ -]{0,39}$/u,
    "A name has 1 to 40 letters, digits, spaces, hyphens or underscores.",
  );
/** The latest time that a `Date` can hold. */
const MAX_TIME = 8.64e15;
const USER = z.object({ user: NAME });
const POST = USER.extend({
  id: z.uuid(),
  text: z.string().trim().min(1, "A post needs some text.").max(280),
  // From the page, since a repetition must have the same arguments as the first attempt.
  time: z.int().min(0).max(MAX_TIME),
});
const FOLLOW = USER.extend({ other: NAME, follows: z.boolean() });
const FAULT = z.object({ action: z.enum(["kill", "restart"]), node: z.string().regex(/^n\d+$/) });

function parsed<T>(schema: z.ZodType<T>, input: unknown): T {
  const { data, error } = schema.safeParse(input);
  if (error) throw new Refusal(400, "bad-request", error.issues[0]!.message);
  return data;
}

const { url, port } = settings();
/** The directory of the `kvorum dev` that `npm run example` has started. Nodes of any other cluster are not ours to kill. */
const directory = process.env["EXAMPLE_CLUSTER_DIR"];
const db = await connect(url, { keyspaces, ensure: true, openTimeout: START_MS, connectTimeout: CONNECT_MS });
const readReplicas = replicaReader(url);
await readReplicas(); // Learns their names.

const site = createReactSite(pageOf("microblog", import.meta.url));
site.get("/api/home", ({ query }) => homeOf(db, parsed(USER, query).user));
site.post("/api/posts", async ({ body }) => {
  const { id, user, text, time } = parsed(POST, body);
  await publish(db, id, { author: user, text, time });
  return {};
});
site.post("/api/follows", async ({ body }) => {
  const { user, other, follows } = parsed(FOLLOW, body);
  await setFollowing(db, user, other, follows);
  return {};
});
site.get("/api/replicas", async () => {
  const replicas = await readReplicas();
  return { replicas, verdict: verdictOn(replicas), canKill: directory !== undefined };
});
site.post("/api/faults", async ({ body }) => {
  const { action, node } = parsed(FAULT, body);
  if (directory === undefined) throw new Refusal(409, "not-ours", "This cluster is not the example's.");
  const command = ["dist/cli/main.js", "dev", action, node, "--dir", directory];
  await promisify(execFile)(process.execPath, command).catch(({ stderr }: { stderr: string }) => {
    throw new Refusal(409, "failed", stderr);
  });
  return {};
});

closeOnSignal(async () => {
  await site.close();
  db.close();
});
console.log(`the microblog: ${await listen(site, port)}`);
