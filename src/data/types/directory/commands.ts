/** The commands of directories: docs/guides/directories.md. */
import { BATCH, MAX_KEYS, MAX_OWNERS, type ServerStatus } from "../../../api/types/directory/limits.ts";
import { type Acquired, fromReply, type Implicit, toReply } from "../../../api/types/directory/replies.ts";
import type { RecordReader } from "../../../core/records.ts";
import { SINCE } from "../../../core/versions.ts";
import {
  type ArgumentReader,
  noWords,
  parsed,
  parsedCommand,
  type ParsedDefinition,
} from "../../engine/arguments/argument-reader.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { CommandSpec } from "../../engine/contract.ts";
import { readCommand, writeCommand } from "../../engine/define.ts";
import { orFailure } from "../../engine/refusal.ts";
import {
  batch,
  flag,
  keyWord,
  nameWord,
  options,
  parseJoin,
  parsePageCursor,
  parseRelease,
  parseRenewal,
  parseSettings,
  serial,
  text,
} from "./arguments.ts";
import { closeBucket, dropBuckets, isTakingOver, mayOwnImplicitly, openBucket } from "./buckets.ts";
import { DirectoryState } from "./directory.ts";
import { resume, successorOf } from "./outages.ts";
import { assign, move, recall, release, share } from "./ownership.ts";
import {
  changesAfter,
  info,
  keysAfter,
  leaseOf,
  ordersAfter,
  placement,
  placements,
  serverInfo,
} from "./reading.ts";
import { rebalance } from "./rebalance.ts";
import { report, withdraw } from "./reports.ts";
import { firstSerialOf } from "./serials.ts";
import { confirm, endLeases, holderOf, join, renew, serverNamed, setStatus } from "./servers.ts";
import { advance, expire } from "./settle.ts";

const CANNOT_MERGE = because("the sides of a partition would each give a key an owner");

interface Definition<Request> extends ParsedDefinition<Request> {
  readonly parse: (words: ArgumentReader, clusterVersion?: number) => Request;
  /** Answers a value of `api/types/directory/replies.ts`. */
  readonly run: (directory: DirectoryState, request: Request) => unknown;
}

const write = <Request>(definition: Definition<Request>): CommandSpec =>
  writeCommand({
    ...parsedCommand("directory", CANNOT_MERGE, definition),
    cost: { work: "page", written: "arguments", reply: "values" },
    // Any of them may hand out tokens.
    lasting: true,
    event: "g directory",
    run: (records, args, context) =>
      orFailure(() => {
        const directory = new DirectoryState(records, context, keyArg(args, 0));
        expire(directory);
        const request = parsed((words) => definition.parse(words, context.clusterVersion), args);
        const reply = toReply(definition.run(directory, request));
        advance(directory);
        directory.save(records);
        return reply;
      }),
  });

/**
 * An `overview` omits servers whose lease has expired by the reader's clock, even if the log does not say so
 * yet.
 */
const read = <Request>(definition: Definition<Request> & { readonly overview?: true }): CommandSpec =>
  readCommand({
    ...parsedCommand("directory", CANNOT_MERGE, definition),
    cost: { work: "page", written: "nothing", reply: "values" },
    run: (records: RecordReader, args, context) =>
      orFailure(() => {
        const now = definition.overview ? Math.floor(context.clock) : context.time;
        const directory = new DirectoryState(records, context, keyArg(args, 0), now);
        return toReply(definition.run(directory, parsed(definition.parse, args)));
      }),
  });

interface Following {
  readonly after: number;
  readonly block?: number;
}

const parseFollowing = (words: ArgumentReader): Following => ({
  after: serial(words, "a cursor"),
  ...options(words, { block: () => words.wait() }),
});

/** A read that, with BLOCK, waits until its cursor moves. */
const following = <Request extends Following>(definition: Definition<Request>): CommandSpec =>
  read({
    ...definition,
    waits({ block, ...awaited }) {
      if (block === undefined) return null;
      return {
        timeout: block,
        line: JSON.stringify(awaited),
        repeatable: true,
        notYet: (reply) =>
          (fromReply(reply) as { cursor: number }).cursor === awaited.after ? { retryAfter: null } : null,
      };
    },
  });

const switching = (id: number, name: string, status: ServerStatus, summary: string): CommandSpec =>
  write({
    id,
    name,
    syntax: "key server",
    summary,
    arity: 3,
    parse: nameWord,
    run(directory, named) {
      const server = serverNamed(directory, named);
      setStatus(directory, server, status);
      return serverInfo(directory, server);
    },
  });

const ofServers: readonly CommandSpec[] = [
  write({
    id: 560,
    name: "directory.join",
    syntax:
      "key url [NAME name] [ZONE zone] [WEIGHT weight] [LOAD load] [TTL milliseconds] [HANDOVER milliseconds] [SHARES] [INSTANCE id] [LOST lease] [RESUME]",
    summary: "Register a server, and get the lease for all its keys",
    arity: -3,
    parse: parseJoin,
    run(directory, { lost, load, resume: resumes, ...registration }) {
      if (resumes) resume(directory, registration);
      const server = join(directory, registration, lost);
      server.load = load;
      renew(directory, server);
      return leaseOf(directory, server);
    },
  }),
  write({
    id: 561,
    name: "directory.renew",
    syntax: "key lease [SEEN cursor] [LOAD load] [DRAIN] [HOT count [token fraction ...]]",
    summary: "Extend a server's lease, confirm its orders and report its load",
    arity: -3,
    // A full disk must not make every owner lose its lease.
    frees: true,
    parse: parseRenewal,
    run(directory, { lease, seen = 0, load, hot, drain }) {
      const server = holderOf(directory, lease);
      confirm(directory, server, seen);
      server.load = load ?? server.load;
      server.hot = hot ?? server.hot;
      if (drain === true) setStatus(directory, server, "draining");
      renew(directory, server);
      return leaseOf(directory, server);
    },
  }),
  following({
    id: 562,
    name: "directory.orders",
    syntax: "key lease cursor [BLOCK timeout]",
    summary: "Get, or wait for, the keys that a server is to acquire and release",
    arity: -4,
    parse: (words) => ({ lease: serial(words, "a lease"), ...parseFollowing(words) }),
    run: (directory, { lease, after }) => ordersAfter(directory, holderOf(directory, lease), after),
  }),
  write({
    id: 563,
    name: "directory.release",
    syntax: "key lease token [STATE state] [FORGET] [FAILED] [KEEP | LOST] [token ...]",
    summary: "Hand keys over to their next owners, with their state",
    arity: -4,
    parse: (words, version) => ({
      lease: serial(words, "a lease"),
      releases: batch(words, () => parseRelease(words, version)),
    }),
    run(directory, { lease, releases }) {
      const server = holderOf(directory, lease);
      const successor = successorOf(directory, server);
      const released = releases.filter((one) => release(directory, server, one, successor)).length;
      // Handing many keys back may take longer than a lease, which nobody renews.
      if (successor !== undefined && released > 0)
        server.expiry = Math.max(server.expiry, directory.now + server.ttl);
      return {
        released,
        backlog: Math.max(0, ...directory.up().map((other) => directory.orders.count(other.lease))),
      };
    },
  }),
  write({
    id: 564,
    name: "directory.leave",
    syntax: "key lease",
    summary: "End the lease of a server that has stopped serving",
    arity: 3,
    frees: true,
    parse: (words) => serial(words, "a lease"),
    run(directory, lease) {
      const server = directory.leased(lease);
      if (server !== undefined) endLeases(directory, [server]);
      return server !== undefined;
    },
  }),
];

const parseAsking = (words: ArgumentReader) => ({
  lease: serial(words, "a lease"),
  seen: serial(words, "a cursor"),
  keys: batch(words, keyWord),
});

const acquire: CommandSpec = {
  ...write({
    id: 578,
    name: ".acquire",
    summary: "Assign unowned keys, and get a server's orders",
    arity: -5,
    forClients: true,
    peerVersion: SINCE.waking,
    parse: parseAsking,
    run(directory, { lease, seen, keys }): Acquired {
      const server = holderOf(directory, lease);
      confirm(directory, server, seen);
      const before = directory.root.serial;
      // The keys of an ended lease are left to a look-up, since their former owner may still be at work.
      for (const key of keys) if (directory.entries.find(key) === undefined) assign(directory, key);
      return {
        ...ordersAfter(directory, server, seen),
        assignedAfter: isTakingOver(directory, directory.now) ? directory.root.serial : before,
        ...(directory.context.clusterVersion >= SINCE.buckets && { hasBuckets: true }),
      };
    },
  }),
  doc: undefined,
};

/** `key lease cursor [TOKEN token [KEYS count]]`. Opens the server's bucket, closes it, or records its number of keys. */
const bucket: CommandSpec = {
  ...write({
    id: 580,
    name: ".bucket",
    summary: "Open, close or count a server's bucket, and get its orders",
    arity: -4,
    forClients: true,
    frees: true,
    peerVersion: SINCE.buckets,
    parse: (words) => ({
      lease: serial(words, "a lease"),
      seen: serial(words, "a cursor"),
      ...options(words, { token: () => serial(words, "a token"), keys: () => serial(words, "a count") }),
    }),
    run(directory, { lease, seen, token, keys }) {
      const server = holderOf(directory, lease);
      if (token === undefined) openBucket(directory, server);
      else if (keys === undefined) closeBucket(directory, server, token);
      else if (server.bucket?.token === token) server.bucket.keys = keys;
      return ordersAfter(directory, server, seen);
    },
  }),
  doc: undefined,
};

const implicit: CommandSpec = {
  ...read({
    id: 581,
    name: ".implicit",
    summary: "Tell which keys a server may own without an entry, and get its orders",
    arity: -5,
    forClients: true,
    peerVersion: SINCE.buckets,
    parse: parseAsking,
    run(directory, { lease, seen, keys }): Implicit {
      const server = holderOf(directory, lease);
      return {
        ...ordersAfter(directory, server, seen),
        granted: keys.map((key) => mayOwnImplicitly(directory, server, key)),
        token: directory.root.serial,
        isTakingOver: isTakingOver(directory, directory.context.clock),
      };
    },
  }),
  doc: undefined,
};

/** `key floor [token ...]`. Each of these ownerships returns to its server under a new token, and implicit ones end. */
const restoreTokens: CommandSpec = {
  ...write({
    id: 579,
    name: ".restore-tokens",
    summary: "Skip the tokens of commands up to a number, and recall ownerships",
    arity: -3,
    peerVersion: SINCE.matchedRestores,
    parse: (words) => ({
      floor: serial(words, "a command number"),
      tokens: batch(words, () => serial(words, "a token")),
    }),
    run(directory, { floor, tokens }) {
      if (directory.root.serial < firstSerialOf(floor)) directory.skipAhead();
      dropBuckets(directory);
      for (const token of tokens) {
        const held = directory.ownerships.find(token);
        if (held !== undefined && held.recall === undefined && directory.leased(held.lease) !== undefined)
          recall(directory, held, held.lease);
      }
      return null;
    },
  }),
  doc: undefined,
};

const ofClients: readonly CommandSpec[] = [
  write({
    id: 565,
    name: "directory.lookup",
    syntax: "key [member ...]",
    summary: "Get the owners of keys, and give one to each that has none",
    arity: -2,
    parse: (words) => batch(words, keyWord),
    run(directory, keys) {
      for (const key of keys) assign(directory, key);
      return placements(directory, keys);
    },
  }),
  read({
    id: 566,
    name: "directory.owners",
    syntax: "key member [member ...]",
    summary: "Get the owners of keys without assigning any",
    arity: -3,
    overview: true,
    parse: (words) => batch(words, keyWord),
    run: placements,
  }),
  following({
    id: 567,
    name: "directory.changes",
    syntax: "key cursor [BLOCK timeout]",
    summary: "Get, or wait for, what keeps a cache of look-ups current",
    arity: -3,
    parse: parseFollowing,
    run: (directory, { after }) => changesAfter(directory, after),
  }),
  write({
    id: 568,
    name: "directory.report",
    syntax: "key server reporter [ZONE zone] [REACHED]",
    summary: "Say that a client cannot reach a server, or reaches it again",
    arity: -4,
    parse: (words) => ({
      name: nameWord(words),
      reporter: text(words, "a reporter"),
      ...options(words, { zone: () => text(words, "a zone"), reached: flag }),
    }),
    run(directory, { name, reporter, zone = "", reached }) {
      const server = directory.named(name);
      if (server === undefined) return null;
      if (reached) withdraw(directory, server, reporter);
      else report(directory, server, reporter, zone);
      return serverInfo(directory, server);
    },
  }),
];

const ofOperators: readonly CommandSpec[] = [
  write({
    id: 569,
    name: "directory.move",
    syntax: "key member [server]",
    summary: "Start moving a key to another server",
    arity: -3,
    parse: (words) => ({ key: keyWord(words), to: words.more ? nameWord(words) : undefined }),
    run(directory, { key, to }) {
      move(directory, key, to === undefined ? undefined : serverNamed(directory, to));
      return placement(directory, key);
    },
  }),
  write({
    id: 570,
    name: "directory.share",
    syntax: "key member owners",
    summary: "Give a key that is only read several owners, or one again",
    arity: 4,
    parse: (words) => ({
      key: keyWord(words),
      owners: words.integer("the number of owners", 1, MAX_OWNERS),
    }),
    run(directory, { key, owners }) {
      share(directory, key, owners);
      return placement(directory, key);
    },
  }),
  switching(571, "directory.drain", "draining", "Make a server hand over all its keys"),
  switching(572, "directory.resume", "up", "Let a drained or shunned server take keys again"),
  write({
    id: 573,
    name: "directory.rebalance",
    syntax: "key [BUDGET keys]",
    summary: "Start moving keys from servers above their share of the load to those below",
    arity: -2,
    parse: (words) => options(words, { budget: () => words.integer("a budget of keys", 0, MAX_KEYS) }),
    run: (directory, { budget }) => rebalance(directory, budget),
  }),
  write({
    id: 574,
    name: "directory.configure",
    syntax:
      "key [REBALANCEEVERY milliseconds] [CHURN fraction] [TOLERANCE fraction] [SHUNAT weight] [SHUNFOR milliseconds]",
    summary: "Change how a directory rebalances and weighs reports",
    arity: -2,
    parse: parseSettings,
    run(directory, settings) {
      if (Object.keys(settings).length > 0) directory.create();
      return (directory.root.settings = { ...directory.root.settings, ...settings });
    },
  }),
  read({
    id: 575,
    name: "directory.info",
    syntax: "key",
    summary: "Get the servers, counts and settings of a directory",
    arity: 2,
    overview: true,
    parse: noWords,
    run: info,
  }),
  read({
    id: 576,
    name: "directory.keys",
    syntax: "key [SERVER server] [AFTER cursor] [COUNT count]",
    summary: "List keys with their owners",
    arity: -2,
    overview: true,
    parse: (words) =>
      options(words, {
        server: () => nameWord(words),
        after: () => parsePageCursor(words),
        count: () => words.integer("COUNT", 1, BATCH),
      }),
    run(directory, { server, after = [0, 0] as const, count = BATCH }) {
      const servers = server === undefined ? directory.members() : [serverNamed(directory, server)];
      return keysAfter(directory, servers, after, count);
    },
  }),
];

export const directoryCommands: readonly CommandSpec[] = [
  ...ofServers,
  acquire,
  bucket,
  implicit,
  restoreTokens,
  ...ofClients,
  ...ofOperators,
];
