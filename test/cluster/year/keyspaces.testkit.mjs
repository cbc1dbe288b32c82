/** The classes and keyspaces of the year's application. Their live data stays the same under any number of calls. */
import {
  connect,
  counter,
  lock,
  queue,
  register,
  replicated,
  served,
  servedContext,
  table,
} from "kvorum/client";
import { z } from "zod";

class Cart {
  items = table({ by: ["name"] });

  add(name) {
    this.items.add({ name });
    servedContext().timers.set("_expire", { after: 100 });
  }
  _expire() {
    const { db, send, erase } = servedContext();
    send(db.rooms, "lobby").post("a cart has expired");
    erase();
  }
}

class Room {
  posts = table({ by: ["text"] });
  keys = [];
  visits = new Set();

  post(text) {
    if (this.keys.push(this.posts.add({ text })) > 5) this.posts.delete(this.keys.shift());
  }
  latest() {
    return this.posts.last(5);
  }
  async *greet() {
    yield "hello";
  }
  enter(visit) {
    this.visits.add(visit);
  }
  exit(visit) {
    this.visits.delete(visit);
  }
}

class Poll {
  votes = 0;

  vote(weight) {
    return (this.votes += weight);
  }
  voteLater(after) {
    servedContext().timers.set("vote", { after, args: [1] });
  }
}

const shards = 1;
const schemas = { vote: z.tuple([z.number()]) };
export const release = "first";
export const pollsOf = (deployed) => ({ polls: served(Poll, { shards, release: deployed, schemas }) });
export const keyspaces = {
  carts: served(Cart, { shards, release }),
  rooms: served(Room, { shards, release, schemas: { post: z.tuple([z.string()]) } }),
  boards: replicated(Poll, { shards, release, schemas, snapshotEvery: 4 }),
  jobs: queue({ shards }),
  locks: lock({ shards }),
  hits: counter({ shards }),
  seen: register({ shards, replication: "gossip" }),
};

/** After a leap of the clocks, all leases and sessions have to be renewed at once. */
export const timeout = 60_000;
export const open = (declared, options) =>
  connect(process.env.KVORUM_URL, { keyspaces: declared, timeout, ...options });
export const authenticate = ({ token }) => ({ id: token });
export const allow = () => true;
