/** Reads each replica's own copy of the posts. The typed client chooses its node itself, so this uses a Redis client. */
import { Redis } from "ioredis";
import type { EmbeddedNode } from "kvorum";
import type { Post } from "./blog.ts";

export interface Replica {
  readonly name: string;
  /** `waiting`: its process runs, but cannot be read yet. */
  readonly role: "sequencer" | "replica" | "waiting" | "down";
  readonly posts: readonly Post[];
  /** Why it could not be read. `posts` is then what was last read from it. */
  readonly problem?: string;
}

const ONE_ATTEMPT = { port: 7410, retryStrategy: null, enableReadyCheck: false, commandTimeout: 2000 };

/** Returns a function that reads all replicas. It starts with the nodes of `url`, which name the others. */
export function replicaReader(url: string): () => Promise<Replica[]> {
  const [, tls, login = "", seeds = ""] = /^\w+?(s?):\/\/([^@/]*@)?([^/]*)/.exec(url) ?? [];
  let nodes = seeds.split(",").map((resp) => ({ name: resp, resp }));
  const lastRead = new Map<string, Post[]>();

  async function read(name: string, address: string): Promise<Replica> {
    // A connection's error also rejects its commands.
    const redis = new Redis(`redis${tls}://${login}${address}`, ONE_ATTEMPT).on("error", () => undefined);
    try {
      const status = JSON.parse(String(await redis.call("KVORUM", "STATUS"))) as ReturnType<
        EmbeddedNode["status"]
      >;
      const shard = status.keyspaces.find((keyspace) => keyspace.name === "microblog")?.shardList[0];
      if (shard !== undefined) nodes = status.nodes.filter(({ id }) => shard.replicas.includes(id));
      // A node answers a stale read from its own copy, but would forward the read if it had none.
      const copy = status.replicas.find(({ keyspace }) => keyspace === "microblog");
      if (copy?.failed !== null || copy.appliedIndex === 0) throw new Error("It has yet to open its copy.");
      await redis.call("KVORUM", "CONSISTENCY", "stale");
      const posts = (await redis.lrange("microblog:posts", 0, -1)).map((post) => JSON.parse(post) as Post);
      lastRead.set(address, posts);
      return { name, role: copy.leader === status.id ? "sequencer" : "replica", posts };
    } catch (error) {
      const role = redis.status === "end" ? "down" : "waiting";
      return { name, role, posts: lastRead.get(address) ?? [], problem: (error as Error).message };
    } finally {
      redis.disconnect();
    }
  }
  return () => Promise.all(nodes.map(({ name, resp }) => read(name, resp)));
}

/** Compares the replicas that answered, post by post. One that only lacks the newest posts is behind, and not wrong. */
export function verdictOn(replicas: readonly Replica[]): string {
  const up = replicas.filter(({ problem }) => problem === undefined);
  const longest = up.toSorted((a, b) => b.posts.length - a.posts.length)[0]?.posts;
  if (longest === undefined) return "No replica answers.";
  if (up.some(({ posts }) => JSON.stringify(posts) !== JSON.stringify(longest.slice(0, posts.length))))
    return "The replicas differ!";
  const behind = up.filter(({ posts }) => posts.length < longest.length).map(({ name }) => name);
  if (behind.length > 0) return `Still catching up: ${behind.join(", ")}.`;
  const names = new Intl.ListFormat("en-GB").format(up.map(({ name }) => name));
  return up.length === 1 ? `Only ${names} answers.` : `${names} have the same posts in the same order.`;
}
