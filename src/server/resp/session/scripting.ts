/**
 * SCRIPT and FUNCTION. Sources are stored in the home shard (docs/guides/scripts.md), so a change through one node
 * applies to all.
 */
import { promisesOf } from "../../../core/replication/replications.ts";
import { Failure, OK, type Reply } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { HOME_KEY } from "../../../data/engine/state/scope.ts";
import { sourcesIn } from "../../../data/scripts/dump.ts";
import { onEach } from "../../../node/calls/on-each.ts";
import { scriptHomeOf } from "../authorise.ts";
import { noCommand } from "../../security/refusals.ts";
import { NO_SHARDS } from "../cluster/view.ts";
import type { ImmediateCommand, Session } from "../session.ts";
import { container, type Subcommand } from "../subcommands.ts";
import { bulk, printable, word } from "../values.ts";
import { firstFailure, onShard } from "../on-shards.ts";

type Done = (reply: Reply) => void;
type Run = (session: Session, args: Args, done: Done) => void;

const atHome =
  (name: string): Run =>
  ({ server: { node } }, args, done) => {
    const home = node.groupOfKey(HOME_KEY, 0);
    if (home === null) done(NO_SHARDS);
    else onShard(node, home, name, args, {}, done);
  };

const SCRIPT = {
  name: "script",
  group: "scripting",
  since: "2.6.0",
  summary: "Manages the scripts that EVALSHA knows",
};
const FUNCTION = {
  name: "function",
  group: "scripting",
  since: "7.0.0",
  summary: "Manages libraries of functions",
};

const OF_SCRIPT: Readonly<Record<string, Subcommand>> = {
  load: {
    arity: 3,
    help: ["LOAD <script>", "Stores a script and answers its SHA-1."],
    beforeCommit: true,
    start: loadScript,
  },
  exists: {
    arity: -3,
    help: ["EXISTS <sha1> [<sha1> ...]", "Tells which of these are known."],
    start: scriptsExist,
  },
  flush: {
    arity: -2,
    help: ["FLUSH [ASYNC|SYNC]", "Forgets all scripts."],
    everywhere: "write",
    start: flushScripts,
  },
};

/** A function runs with the roles of its caller, so only administrators may change one. */
const OF_FUNCTION: Readonly<Record<string, Subcommand>> = {
  load: {
    arity: -3,
    help: ["LOAD [REPLACE] <code>", "Stores a library and answers its name."],
    everywhere: "admin",
    start: loadLibrary,
  },
  delete: {
    arity: 3,
    help: ["DELETE <library>", "Removes a library."],
    everywhere: "admin",
    start: atHome(".function-delete"),
  },
  flush: {
    arity: -2,
    help: ["FLUSH [ASYNC|SYNC]", "Removes all libraries."],
    everywhere: "admin",
    start: flushLibraries,
  },
  list: {
    arity: -2,
    help: ["LIST [LIBRARYNAME <pattern>] [WITHCODE]", "Describes libraries and their functions."],
    everywhere: "read",
    start: atHome(".function-list"),
  },
  dump: {
    arity: 2,
    help: ["DUMP", "Answers all libraries as one payload."],
    everywhere: "read",
    start: atHome(".function-dump"),
  },
  restore: {
    arity: -3,
    help: [
      "RESTORE <payload> [FLUSH|APPEND|REPLACE]",
      "Loads the libraries of a dump, also of one from Redis.",
    ],
    everywhere: "admin",
    start: restoreLibraries,
  },
  stats: { arity: 2, help: ["STATS", "Counts libraries and functions."], start: atHome(".function-stats") },
};

const kill: Subcommand = {
  arity: 2,
  help: ["KILL", "Does nothing: scripts are stopped by their limits."],
  run: () => new Failure("NOTBUSY No scripts in execution right now."),
};

const debug: Subcommand = {
  arity: 3,
  help: ["DEBUG NO", "Does nothing: there is no debugger."],
  run: (_session, [mode]) => (word(mode) === "NO" ? OK : new Failure("ERR Kvorum has no script debugger")),
};

export const SCRIPTING_COMMANDS: readonly ImmediateCommand[] = [
  container(SCRIPT, { ...OF_SCRIPT, kill, debug }),
  container(FUNCTION, { ...OF_FUNCTION, kill }),
];

const isFlushMode = (args: Args): boolean =>
  args.length === 0 || (args.length === 1 && ["SYNC", "ASYNC"].includes(word(args[0])));

const tooManyArguments = (name: string): Failure =>
  new Failure(`ERR unknown subcommand or wrong number of arguments for '${name}'. Try FUNCTION HELP.`);

function loadScript({ server: { node, security }, access, address }: Session, args: Args, done: Done): void {
  const home = scriptHomeOf(node, access);
  if (home !== null) onShard(node, home, ".script-load", args, {}, done);
  else if (node.groupOfKey(HOME_KEY, 0) === null) done(NO_SHARDS);
  else {
    if (typeof access?.user === "string") security.audit.refused(access.user, address, "resp", "script|load");
    done(noCommand("script|load"));
  }
}

function scriptsExist({ server: { node }, access }: Session, args: Args, done: Done): void {
  const common = node.groupOfKey(HOME_KEY, 0);
  if (common === null) {
    done(NO_SHARDS);
    return;
  }
  const ask = (home: typeof common, next: Done): void =>
    onShard(node, home, ".script-exists", args, {}, next);
  const merged = (replies: readonly Reply[]): number[] =>
    args.map((_, i) => Number(replies.some((found) => Array.isArray(found) && found[i] === 1)));
  onEach([...new Set([common, scriptHomeOf(node, access) ?? common])], ask, (replies) => {
    const known = firstFailure(replies) ?? merged(replies);
    if (known instanceof Failure || !known.includes(0)) done(known);
    // The scripts of a region that is down count as unknown, as they do for EVALSHA.
    else onEach(node.catalog.pinnedScriptHomes(), ask, (pinned) => done(merged([known, ...pinned])));
  });
}

function flushScripts({ server: { node } }: Session, args: Args, done: Done): void {
  if (!isFlushMode(args)) {
    done(new Failure("ERR SCRIPT FLUSH only support SYNC|ASYNC option"));
    return;
  }
  const shards = node
    .keyspaces()
    .flatMap(({ replication, shardList }) => (promisesOf(replication).ordered ? shardList : []));
  onEach(
    shards,
    ({ group }, flushed) => onShard(node, group, ".script-flush", [], {}, flushed),
    (replies) => done(firstFailure(replies) ?? replies[0] ?? NO_SHARDS),
  );
}

function loadLibrary(session: Session, args: Args, done: Done): void {
  const unknown = args.slice(0, -1).find((option) => word(option) !== "REPLACE");
  if (unknown !== undefined)
    done(new Failure(`ERR Unknown option given: ${printable(unknown, unknown.length)}`));
  else
    atHome(".function-load")(session, [bulk(args.length > 1 ? "replace" : "append"), args.at(-1)!], (names) =>
      done(names instanceof Failure ? names : (names as Args)[0]!),
    );
}

function loadAll(session: Session, policy: string, sources: Args, done: Done): void {
  atHome(".function-load")(session, [bulk(policy), ...sources], (names) =>
    // Redis quotes the name only for FUNCTION LOAD.
    done(
      names instanceof Failure
        ? new Failure(names.message.replace(/^(ERR Library )'(\w+)'/, "$1$2"), names.code)
        : OK,
    ),
  );
}

function restoreLibraries(session: Session, args: Args, done: Done): void {
  const policy = args.length === 1 ? "APPEND" : word(args[1]);
  const sources = sourcesIn(args[0]!);
  if (args.length > 2) done(tooManyArguments("restore"));
  else if (!["FLUSH", "APPEND", "REPLACE"].includes(policy))
    done(new Failure("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE."));
  else if (sources instanceof Failure) done(sources);
  else loadAll(session, policy, sources, done);
}

function flushLibraries(session: Session, args: Args, done: Done): void {
  if (args.length > 1) done(tooManyArguments("flush"));
  else if (isFlushMode(args)) loadAll(session, "flush", [], done);
  else done(new Failure("ERR FUNCTION FLUSH only supports SYNC|ASYNC option"));
}
