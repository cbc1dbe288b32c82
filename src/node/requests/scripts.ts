/**
 * Handles a script on the node that received it: computes its scope, supplies its shard with the code, and
 * waits for what it has published. The *home* shard has all scripts and libraries; any other
 * gets a copy on first use. Scripts of a user who may not write there have another home
 * (`CallOptions.scriptHome`), and so do those for the keys of a pinned keyspace.
 *
 * Before `SINCE.sequencedChannels` this node sends the messages itself, and waits only for reliable ones. It also
 * writes the first 100 lines of `redis.log`.
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { reportedNeeds } from "../../core/reasons.ts";
import type { GroupId } from "../../core/ids.ts";
import { isDatabase } from "../../core/keys/databases.ts";
import { KEY_GROUPS, keyGroupOf } from "../../core/placement/hash-slot.ts";
import { keyOrderOf } from "../../core/placement/layout.ts";
import { commonUnit } from "../../core/placement/spans.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Logger } from "../../core/world.ts";
import {
  type DatabaseCall,
  databaseKeysOf,
  databaseOfCall,
  type DatabaseWatch,
} from "../../data/engine/database-call.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { EMPTY } from "../../data/engine/keys/keys.ts";
import { type Messages, NOT_PUBLISHED } from "../../data/engine/state/publications.ts";
import {
  encodeScope,
  FLAG_VALUES,
  flagsOf,
  HOME_KEY,
  routingKeyOf,
  runsAsScript,
  type ScopeFlags,
  withFacts,
} from "../../data/engine/state/scope.ts";
import { lacksCode, NO_SCRIPT, type Outcome } from "../../data/scripts/commands.ts";
import { needsOf } from "../../data/scripts/outside.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import type { CallOptions, Channels, ReplyCallback } from "../api.ts";
import { pinAllows, pinnedScriptHomes } from "../catalog/pins.ts";
import { isRanged } from "../catalog/ranges.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import { DEFAULT_KEYSPACE } from "../catalog/state.ts";
import { guaranteeOf, isBestEffort } from "../network/channels/guarantees.ts";
import { refuseContradiction, SCRIPT_ACROSS_SHARDS } from "../calls/commands.ts";
import { areTogether } from "../calls/key-groups.ts";
import { onEach } from "../calls/on-each.ts";
import type { LoggedMessages } from "./logged-messages.ts";
import type { Requests } from "./requests.ts";
import { ScriptFacts } from "./script-facts.ts";
import { keysOf } from "./transactions/rounds.ts";

const SCRIPT = internalCall(".script").spec;
const LOG_LEVELS = ["debug", "debug", "info", "warn"] as const;

const SCRIPT_ACROSS_UNITS = failureReply(
  "cross-shard",
  "In a keyspace that is placed by range, the keys of a script must be equal up to the end of a {tag}.",
);

const UNPUBLISHED = "The script has run, but one of its reliable messages is not confirmed:";

const isMissing = (reply: Reply): boolean => reply instanceof Failure && reply.message === NO_SCRIPT.message;

/** Takes the SHA-1 of the called function's library, which is empty for anything else. */
type Resolved = (library: Uint8Array | Failure) => void;

export class Scripts {
  readonly #requests: Requests;
  readonly #channels: Channels;
  readonly #messages: LoggedMessages;
  readonly #facts: ScriptFacts;
  readonly #logger: Logger;
  readonly #table: () => RoutingTable;
  /** By group, key group and flags. */
  readonly #scopes = new WeakMap<RoutingTable, Map<number, Uint8Array>>();

  constructor(
    requests: Requests,
    channels: Channels,
    messages: LoggedMessages,
    logger: Logger,
    table: () => RoutingTable,
  ) {
    this.#requests = requests;
    this.#channels = channels;
    this.#messages = messages;
    this.#facts = new ScriptFacts(channels);
    this.#logger = logger;
    this.#table = table;
  }

  execute(call: DatabaseCall, options: CallOptions, done: ReplyCallback): void {
    const group = this.#requests.check(call) ?? this.#groupOf(call);
    if (group instanceof Failure) {
      done(group, null);
      return;
    }
    this.#requests.ownKeys.note(this.#table(), call);
    if (this.#requests.sample.isDue()) this.#requests.sample.add(this.#table(), [call], []);
    const attempt = (library: Uint8Array | Failure, isLast: boolean): void => {
      if (library instanceof Failure) {
        done(library, null);
        return;
      }
      const placed = this.#placed(call, library, options, this.#facts.expectedNeeds(call), true);
      this.#requests.execute(placed, options, (reply, seen) => {
        const needs = reportedNeeds(reply);
        if (needs > 0) {
          this.#facts.learn(call, needs);
          this.#facts.prepare(needs, () => attempt(library, isLast));
          return;
        }
        // Its key has moved meanwhile, to a shard that was given no code.
        if (lacksCode(reply) && this.#groupOf(call) !== group) this.execute(call, options, done);
        else if (isMissing(reply) && !isLast)
          this.#supply(group, call, options, (found) => attempt(found, true));
        else this.#conclude(group, call, options, reply, (result) => done(result, seen));
      });
    };
    this.#resolve(group, call, (library) => attempt(library, this.#hasAllCode(group, call)));
  }

  /** A transaction cannot be retried for a missing script, so the shard is given all code first. */
  transaction(
    calls: readonly DatabaseCall[],
    watched: readonly DatabaseWatch[],
    options: CallOptions,
    done: ReplyCallback,
  ): void {
    const scripts = calls.filter(({ spec, args }) => runsAsScript(spec, args));
    const groups = scripts.map((call) => this.#groupOf(call));
    const group = groups.find((each) => each instanceof Failure) ?? groups[0]!;
    if (group instanceof Failure) {
      done(group, null);
      return;
    }
    const table = this.#table();
    if (
      table.keyspaceOfGroup(group)?.hasKeyGroups &&
      !areTogether(table, [...calls.flatMap(databaseKeysOf), ...watched])
    ) {
      done(SCRIPT_ACROSS_SHARDS, null);
      return;
    }
    const codeOf = ({ spec, args }: DatabaseCall): string =>
      spec.script === "script" ? "" : `${spec.script} ${binaryString(args[0]!)}`;
    const distinct = [...new Map(scripts.map((call) => [codeOf(call), call])).values()];
    const conclude = (replies: readonly Reply[], concluded: (results: readonly Reply[]) => void): void =>
      onEach(
        [...calls.entries()],
        ([i, call], next) =>
          runsAsScript(call.spec, call.args)
            ? this.#conclude(group, call, options, replies[i]!, next)
            : next(replies[i]!),
        concluded,
      );
    const send = (found: readonly Reply[]): void => {
      const failure = found.find((each) => each instanceof Failure);
      if (failure !== undefined) {
        done(failure, null);
        return;
      }
      const libraries = new Map(distinct.map((call, i) => [codeOf(call), found[i] as Uint8Array]));
      const placed = calls.map((call) =>
        runsAsScript(call.spec, call.args)
          ? this.#placed(call, libraries.get(codeOf(call))!, options, this.#facts.expectedNeeds(call), false)
          : call,
      );
      this.#requests.transaction(placed, watched, options, (reply, seen) => {
        if (Array.isArray(reply)) conclude(reply as readonly Reply[], (results) => done(results, seen));
        else done(reply, seen);
      });
    };
    const findNeeds = (call: DatabaseCall, next: (needs: number) => void): void =>
      this.#findNeeds(call, options, next);
    const withSource = scripts.filter(({ spec }) => spec.script === "script");
    onEach([...new Set([...distinct, ...withSource])], findNeeds, (needs) =>
      this.#facts.prepare(
        needs.reduce<number>((all, each) => all | (each as number), 0),
        () => onEach(distinct, (call, next) => this.#supply(group, call, options, next), send),
      ),
    );
  }

  /** Reads a script's needs from its source, for a call that its shard cannot send back. */
  #findNeeds(call: DatabaseCall, options: CallOptions, done: (needs: number) => void): void {
    const { spec, args } = call;
    const found = (source: Reply): void => {
      const needs = source instanceof Uint8Array ? needsOf(binaryString(source)) : 0;
      if (source instanceof Uint8Array && (needs > 0 || spec.script !== "script"))
        this.#facts.learn(call, needs);
      done(needs);
    };
    const known = spec.script === "sha1" ? this.#facts.knownNeeds(call) : undefined;
    if (spec.script === undefined) done(0);
    else if (known !== undefined) done(known);
    else if (spec.script === "script") found(args[0]!);
    else if (spec.script === "sha1")
      this.#findSource(
        this.#table().groupOf(routingKeyOf(call), databaseOfCall(call)),
        args[0]!,
        options,
        found,
      );
    else
      this.#ask(this.#home, ".function-find", args[0]!, (sha) =>
        sha instanceof Uint8Array ? this.#ask(this.#home, ".script-source", sha, found) : done(0),
      );
  }

  get #home(): GroupId {
    return this.#table().groupOf(HOME_KEY, 0);
  }

  #hasAllCode(group: GroupId, { spec }: DatabaseCall): boolean {
    return (
      group === this.#home &&
      (spec.script !== "sha1" || pinnedScriptHomes(this.#table().catalog).length === 0)
    );
  }

  /** Where a script for the keys of `group` is kept. */
  #homeFor(group: GroupId, usual: GroupId): GroupId {
    const table = this.#table();
    return pinAllows(table, usual, group) ? usual : table.keyspaceOfGroup(group)!.groups[0]!;
  }

  #groupOf(call: DatabaseCall): GroupId | Failure {
    const unready = this.#requests.refuseAny();
    if (unready !== null) return unready;
    const table = this.#table();
    const group = table.groupOf(routingKeyOf(call), databaseOfCall(call));
    if (keyOrderOf(table.keyspaceOfGroup(group)) !== undefined && commonUnit(keysOf(call)) === null)
      return SCRIPT_ACROSS_UNITS;
    if (table.catalog.groups.length > 1 && !areTogether(table, databaseKeysOf(call)))
      return SCRIPT_ACROSS_SHARDS;
    return refuseContradiction(table, [{ group, call }], {}) ?? group;
  }

  #placed(
    call: DatabaseCall,
    library: Uint8Array,
    options: CallOptions,
    needs: number,
    isAlone: boolean,
  ): DatabaseCall {
    const key = routingKeyOf(call);
    const scope = this.#scopeOf(key, databaseOfCall(call), {
      mayPublish: options.mayPublish ?? true,
      isTransient: options.scriptHome === null,
      isRepeatable: isAlone,
      listsChanges: isAlone && options.onChanged !== undefined,
    });
    const facts = this.#facts.gather(needs, call, options);
    return {
      spec: SCRIPT,
      args: [
        key,
        withFacts(scope, facts, options.publishesTo),
        library,
        binaryBytes(call.spec.name),
        ...call.args,
      ],
      database: call.database,
    };
  }

  #scopeOf(key: Uint8Array, database: number, flags: ScopeFlags): Uint8Array {
    const table = this.#table();
    const keyspace = table.keyspaceOfKey(key, database)!;
    const group = table.groupOfKey(keyspace, key);
    const isKeyGroup = keyspace.hasKeyGroups === true;
    const keyGroup = isKeyGroup ? keyGroupOf(key) : 0;
    const id = (group * KEY_GROUPS + keyGroup) * FLAG_VALUES + flagsOf(flags);
    const known = this.#scopes.get(table) ?? new Map<number, Uint8Array>();
    if (known.has(id)) return known.get(id)!;
    const { name, shards, groups, limits, layout } = keyspace;
    const isDefault = name === DEFAULT_KEYSPACE;
    const scope = encodeScope({
      keyspace: isDefault ? "" : name,
      others: isDefault
        ? table.catalog.keyspaces
            .map((other) => other.name)
            .filter((other) => other !== name && !isDatabase(other))
        : [],
      shard: groups.indexOf(group),
      shards: layout === undefined ? shards : layout.bySlot === true ? layout.homes! : 0,
      maxKeyBytes: limits.maxKeyBytes,
      ...flags,
      hasClosedKeys: table.closed?.whyPartlyClosed(group) !== undefined,
      damagedKeys: table.damaged.get(group)?.forScripts ?? [],
      ...(isKeyGroup && { isKeyGroup, shard: keyGroup, shards: KEY_GROUPS }),
    });
    this.#scopes.set(table, known.set(id, scope));
    return scope;
  }

  /** Only the home shard knows which version of a library is the present one. */
  #resolve(group: GroupId, { spec, args }: DatabaseCall, done: Resolved): void {
    if (spec.script !== "function" || group === this.#home) done(EMPTY);
    else
      this.#ask(this.#home, ".function-find", args[0]!, (sha) =>
        done((sha as Uint8Array | Failure | null) ?? EMPTY),
      );
  }

  /**
   * Ensures that the shard has the code, if any; where keys move, so does every shard that they may move to.
   */
  #supply(group: GroupId, call: DatabaseCall, options: CallOptions, done: Resolved): void {
    const keyspace = this.#table().keyspaceOfGroup(group);
    const groups = isRanged(keyspace) ? keyspace.groups : [group];
    onEach(
      groups,
      (each, next) => this.#supplyTo(each, call, options, next),
      (found) => done(found[groups.indexOf(group)] as Uint8Array | Failure),
    );
  }

  #supplyTo(group: GroupId, call: DatabaseCall, options: CallOptions, done: Resolved): void {
    this.#resolve(group, call, (library) => {
      const sha = call.spec.script === "sha1" ? call.args[0]! : library;
      if (sha instanceof Failure || sha.length === 0 || this.#hasAllCode(group, call)) {
        done(library);
        return;
      }
      const end = (reply: Reply): void => done(reply instanceof Failure ? reply : library);
      const copy = (source: Reply): void => {
        if (source instanceof Uint8Array) this.#ask(group, ".script-copy", source, end);
        // The library has just been replaced or deleted.
        else if (source === null && call.spec.script === "function")
          this.#supplyTo(group, call, options, done);
        else end(source);
      };
      this.#ask(group, ".script-exists", sha, (found) => {
        if (Array.isArray(found) && found[0] === 0) this.#findSource(group, sha, options, copy);
        else end(found);
      });
    });
  }

  #findSource(
    group: GroupId,
    sha: Uint8Array,
    { scriptHome }: CallOptions,
    done: (source: Reply) => void,
  ): void {
    const usual = scriptHome ?? this.#home;
    const homes = [...new Set([this.#homeFor(group, usual), usual, this.#home])];
    const ask = (home: GroupId, answer: (source: Reply) => void): void =>
      this.#ask(home, ".script-source", sha, answer);
    const others = pinnedScriptHomes(this.#table().catalog).filter((home) => !homes.includes(home));
    const goOn = (source: Reply): void => {
      if (source !== null) done(source);
      else if (homes.length > 0) ask(homes.shift()!, goOn);
      // If another region is down, NOSCRIPT makes the caller send the source.
      else onEach(others, ask, (sources) => done(sources.find((each) => each instanceof Uint8Array) ?? null));
    };
    goOn(null);
  }

  #ask(group: GroupId, name: string, arg: Uint8Array, done: (reply: Reply) => void): void {
    this.#requests.executeOn(group, internalCall(name, arg), {}, done);
  }

  /** The script has committed, so no definite error may become its reply. */
  #conclude(
    group: GroupId,
    call: DatabaseCall,
    { scriptHome = this.#home, onChanged }: CallOptions,
    outcome: Reply,
    done: (reply: Reply) => void,
  ): void {
    if (outcome instanceof Failure) {
      done(outcome);
      return;
    }
    const [reply, isNewSource, messages, logged, changedKeys] = outcome as Outcome;
    if (changedKeys !== undefined) onChanged?.(changedKeys);
    for (const [level, text] of logged)
      this.#logger[LOG_LEVELS[level]!]({ text: new TextDecoder().decode(text) }, "a script logged");
    const end = (failure: Failure | null): void => {
      const home = isNewSource && scriptHome !== null ? this.#homeFor(group, scriptHome) : group;
      if (home === group) done(failure ?? reply);
      else
        this.#ask(home, ".script-copy", call.args[0]!, (copied) => {
          this.#warn(copied, "a script is known to one shard only");
          done(failure ?? reply);
        });
    };
    if (typeof messages !== "number") this.#publish(messages, end);
    else if (messages === NOT_PUBLISHED) end(null);
    else
      this.#messages.whenSent(
        group,
        this.#table().groupOf(routingKeyOf(call), databaseOfCall(call)),
        messages,
        end,
      );
  }

  /** Waits for the messages only if one of them is reliable. */
  #publish(messages: Messages, done: (failure: Failure | null) => void): void {
    if (messages.length === 0) return done(null);
    const isReliable = messages.map(([channel]) => !isBestEffort(guaranteeOf(channel)));
    const waits = isReliable.includes(true);
    onEach(
      messages,
      ([channel, message], next) => this.#channels.publish(channel, message, next),
      (results) => {
        this.#warn(
          results.find((each) => each instanceof Failure),
          "a script's messages were not all published",
        );
        const lost = results.find((each, at) => isReliable[at]! && each instanceof Failure);
        if (lost instanceof Failure) done(failureReply("unknown", `${UNPUBLISHED} ${lost.message}`));
        else if (waits) done(null);
      },
    );
    if (!waits) done(null);
  }

  #warn(result: Reply | undefined, consequence: string): void {
    if (result instanceof Failure) this.#logger.warn({ reason: result.message }, consequence);
  }
}
