/** The microblog's data: one list of all posts, and who follows whom. Every replica executes every write, in one order. */
import { type Database, list, set } from "kvorum/client";

export interface Post {
  readonly author: string;
  readonly text: string;
  /** Milliseconds since 1970, by its author's clock. Replicas that read their own clocks would differ. */
  readonly time: number;
}

const active = { replication: "active", replicas: 3, shards: 1 } as const;
export const keyspaces = { microblog: list<Post>(active), microblogFollows: set<string>(active) };
type Db = Database<typeof keyspaces>;

const TIMELINE_POSTS = 50;

/** The page repeats a post under its `id` until it gets an answer, and the post still appears once. */
export async function publish(db: Db, id: string, post: Post): Promise<void> {
  await db.microblog.push("posts", post, { idempotencyKey: id });
}

/** Changes both users' sets in one transaction, so that "whom I follow" and "who follows me" always agree. */
export async function setFollowing(db: Db, user: string, other: string, follows: boolean): Promise<void> {
  const change = follows ? "add" : "remove";
  await db.transaction(async (tx) => {
    tx.microblogFollows[change](`following:${user}`, other);
    tx.microblogFollows[change](`followers:${other}`, user);
  });
}

export type Home = Record<"following" | "followers" | "people", string[]> & { timeline: Post[] };

/** What one user sees. The reads are linearizable, so they show every write that was answered. */
export async function homeOf(db: Db, user: string): Promise<Home> {
  const [posts, following, followers] = await Promise.all([
    db.microblog.range("posts"),
    db.microblogFollows.all(`following:${user}`),
    db.microblogFollows.all(`followers:${user}`),
  ]);
  const timeline = posts.filter(({ author }) => author === user || following.includes(author));
  const people = new Set([...posts.map(({ author }) => author), ...following, ...followers]);
  people.delete(user);
  return { timeline: timeline.slice(-TIMELINE_POSTS), following, followers, people: [...people].sort() };
}
