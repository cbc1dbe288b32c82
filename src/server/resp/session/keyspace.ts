/** Commands over all shards: counting, listing, choosing and removing keys. */
import { randomInt } from "node:crypto";
import { Failure, type Reply } from "../../../core/reply.ts";
import { onEach } from "../../../node/calls/on-each.ts";
import type { OrderedCommand, Session } from "../session.ts";
import { callOptionsOf } from "./call-options.ts";
import { withCurrentKeyspaces } from "./current-keyspaces.ts";
import { flush } from "./flush.ts";
import { type Page, readPage } from "./pages.ts";
import { countKeys, keysIn, ownDatabase, type Portion, portionsOf, randomKeyOf } from "./portions.ts";
import { firstFailure } from "../on-shards.ts";

type Done = (reply: Reply) => void;

const KEYS_PER_PAGE = 1000;
const NOTHING = new Uint8Array(0);

const COMMANDS: readonly OrderedCommand[] = [
  {
    kind: "ordered",
    name: "dbsize",
    besideCommit: true,
    databases: ownDatabase,
    arity: 1,
    group: "server",
    since: "1.0.0",
    summary: "Counts the keys of the database",
    flags: ["readonly", "fast"],
    run(session, _args, done, database) {
      const portions = portionsOf(session, [database]);
      if (portions instanceof Failure) done(portions);
      else count(session, portions, (counts) => done(Array.isArray(counts) ? sum(counts) : counts));
    },
  },
  {
    kind: "ordered",
    name: "keys",
    syntax: "pattern",
    besideCommit: true,
    databases: ownDatabase,
    arity: 2,
    group: "generic",
    since: "1.0.0",
    summary: "Lists the keys that fit a pattern; SCAN does so in pieces",
    flags: ["readonly"],
    run(session, args, done, database) {
      const portions = portionsOf(session, [database]);
      if (portions instanceof Failure) done(portions);
      else new Listing(session, portions, args[0]!, done).start();
    },
  },
  {
    kind: "ordered",
    name: "randomkey",
    besideCommit: true,
    databases: ownDatabase,
    arity: 1,
    group: "generic",
    since: "1.0.0",
    summary: "Draws a key at random",
    flags: ["readonly"],
    run: randomKey,
  },
  flush("flushall"),
  flush("flushdb"),
];

export const KEYSPACE_COMMANDS: readonly OrderedCommand[] = COMMANDS.map(withCurrentKeyspaces);

const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0);

/** How many keys of each portion there are, or the failure of one of them. */
function count(
  session: Session,
  portions: readonly Portion[],
  done: (counts: readonly number[] | Failure) => void,
): void {
  onEach(
    portions,
    (portion, counted) => countKeys(session, portion, counted),
    (replies) => done(firstFailure(replies) ?? replies.map(Number)),
  );
}

/** Every key is as likely as any other: portions count by how many keys they hold. */
function randomKey(session: Session, _args: unknown, done: Done, database: number): void {
  const portions = portionsOf(session, [database]);
  if (portions instanceof Failure) {
    done(portions);
    return;
  }
  count(session, portions, (counts) => {
    if (!Array.isArray(counts)) {
      done(counts);
      return;
    }
    const total = sum(counts);
    if (total === 0) {
      done(null);
      return;
    }
    let place = randomInt(total);
    const chosen = (counts as readonly number[]).findIndex((keys) => {
      if (place < keys) return true;
      place -= keys;
      return false;
    });
    randomKeyOf(session, portions[chosen]!, place, done);
  });
}

/** KEYS: one shard after the other, page by page, so that no shard is held up and a limit ends it early. */
class Listing {
  readonly #session: Session;
  readonly #pattern: Uint8Array;
  readonly #done: Done;
  readonly #portions: readonly Portion[];
  readonly #keys: Reply[] = [];
  #portion = 0;
  #from: Uint8Array = NOTHING;
  /** A page came while the call that asked for it was still running: the loop goes on, instead of nesting. */
  #asking = false;
  #came = false;

  constructor(session: Session, portions: readonly Portion[], pattern: Uint8Array, done: Done) {
    this.#session = session;
    this.#portions = portions;
    this.#pattern = pattern;
    this.#done = done;
  }

  start(): void {
    this.#asking = true;
    do {
      this.#came = false;
      this.#ask();
    } while (this.#came);
    this.#asking = false;
  }

  #ask(): void {
    const portion = this.#portions[this.#portion];
    if (portion === undefined) {
      this.#done(this.#keys);
      return;
    }
    const query = { from: this.#from, count: KEYS_PER_PAGE, match: this.#pattern, type: NOTHING };
    readPage(this.#session.server.node, portion.group, query, callOptionsOf(this.#session), (page) => {
      const failure = page instanceof Failure ? page : this.#take(portion, page);
      if (failure !== null) this.#done(failure);
      else if (this.#asking) this.#came = true;
      else this.start();
    });
  }

  #take(portion: Portion, page: Page): Failure | null {
    const { id, server } = this.#session;
    if (!server.clients.has(id)) return new Failure("ERR the client has left");
    const { maxListedKeys } = server.options;
    for (const key of keysIn(portion, page)) this.#keys.push(key);
    if (this.#keys.length > maxListedKeys)
      return new Failure(`ERR more than ${maxListedKeys} keys match: use SCAN`);
    if (page.next === null) this.#portion++;
    this.#from = page.next ?? NOTHING;
    return null;
  }
}
