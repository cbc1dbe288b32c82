/**
 * Keyspace notifications: publishes key changes to this node's subscribers of `__keyspace@N__:KEY` and
 * `__keyevent@N__:EVENT`. While enabled, the node watches every shard, so it reports writes made through any
 * node, each once and in order per shard. While disabled, nothing is watched.
 */
import type { WatchedChange, WatchHandle } from "../../../api/watch.ts";
import { reasonOfWatchEnd } from "../../../core/reasons.ts";
import type { GroupId } from "../../../core/ids.ts";
import { databaseOfKeyspace } from "../../../core/keys/databases.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import type { Logger } from "../../../core/world.ts";
import type { KeyChange, KeyEventName } from "../../../data/engine/key-events.ts";
import { findCommand } from "../../../data/shard/command-table.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { canonicalFlags } from "../../options/notification-flags.ts";

export class Notifications {
  readonly #node: KvorumNode;
  readonly #log: Logger;
  readonly #watched = new Map<GroupId, WatchHandle>();
  /** Where each shard's interrupted watch resumes; null means at the next change. */
  readonly #resume = new Map<GroupId, number | null>();
  /** The shards that this node is cut off from. */
  readonly #cutOff = new Set<GroupId>();
  /** This node's own flags, which the cluster's setting overrides. */
  #own = "";
  #flags = "";
  /**
   * Shards that exist when notifications are enabled are watched from that point, and later ones from their
   * beginning.
   */
  #isFollowing = false;

  constructor(node: KvorumNode, log: Logger) {
    this.#node = node;
    this.#log = log;
    node.catalog.onSettings(() => this.follow());
  }

  get flags(): string {
    return canonicalFlags(this.#node.catalog.settings().notifyKeyspaceEvents ?? this.#own) ?? "";
  }

  /** Sets this node's own flags. */
  set flags(flags: string) {
    this.#own = flags;
    this.follow();
  }

  /** Call periodically to pick up added and removed shards, and a setting of which this node was not told. */
  follow(): void {
    this.#flags = this.flags;
    const isOn = /[KE]/.test(this.#flags) && /[^KEmn]/.test(this.#flags);
    /** With their databases. */
    const groups = new Map<GroupId, number>();
    if (isOn)
      for (const { name, replication, shardList } of this.#node.keyspaces())
        if (promisesOf(replication).ordered)
          for (const { group } of shardList) groups.set(group, databaseOfKeyspace(name));
    for (const [group, handle] of this.#watched) {
      if (groups.has(group)) continue;
      handle.close();
      this.#watched.delete(group);
    }
    // A node that is starting lists no groups yet.
    if (!isOn || groups.size > 0)
      for (const group of this.#resume.keys()) if (!groups.has(group)) this.#resume.delete(group);
    for (const group of this.#cutOff) if (!groups.has(group)) this.#cutOff.delete(group);
    // Reconnected subscribers are disconnected again only if another node can serve them better.
    if (this.#cutOff.size > 0 && !this.#node.status().ready) this.#interrupt();
    for (const [group, database] of groups) {
      if (this.#watched.has(group)) continue;
      const known = this.#resume.get(group);
      this.#watch(group, database, known === undefined && this.#isFollowing ? 0 : (known ?? null));
    }
    this.#isFollowing = groups.size > 0;
  }

  /** `from`: everything up to there has been told; null: begin with what comes next. */
  #watch(group: GroupId, database: number, from: number | null): void {
    const options = from === null ? { causes: true } : { causes: true, from };
    const handle = this.#node.watch(group, options, {
      onStart: () => void this.#cutOff.delete(group),
      onEvents: (events) => {
        for (const { changes } of events) for (const event of eventsOf(changes)) this.#tell(database, event);
      },
      onEnd: (error, detail, resumeFrom) => {
        this.#watched.delete(group);
        this.#resume.set(group, resumeFrom);
        if (reasonOfWatchEnd(error, detail) === "cut-off" && !this.#cutOff.has(group)) {
          this.#cutOff.add(group);
          this.#interrupt();
        }
        if (error !== "compacted") return;
        this.#log.warn(
          { group, detail },
          "keyspace notifications were dropped: changes arrive faster than they can be sent",
        );
        this.follow();
      },
    });
    this.#watched.set(group, handle);
  }

  #interrupt(): void {
    this.#node.channels.interruptHere("__key", "notification");
  }

  #tell(database: number, { type, name, key }: KeyEvent): void {
    if (!this.#flags.includes("A") && !this.#flags.includes(type)) return;
    const { channels } = this.#node;
    const event = Buffer.from(name);
    if (this.#flags.includes("K"))
      channels.tellHere(Buffer.concat([Buffer.from(`__keyspace@${database}__:`), key]), event);
    if (this.#flags.includes("E"))
      channels.tellHere(Buffer.concat([Buffer.from(`__keyevent@${database}__:`), event]), key);
  }
}

interface KeyEvent {
  /** The event class in `notify-keyspace-events`, such as `g` or `$`. */
  readonly type: string;
  readonly name: string;
  readonly key: Uint8Array;
}

/**
 * Translates a shard's changes into Redis keyspace events.
 *
 * In the order of Redis.
 */
function eventsOf(changes: readonly WatchedChange[]): readonly KeyEvent[] {
  const events: KeyEvent[] = [];
  const counts = new Map<string, number>();
  for (const change of changes) {
    // FLUSHALL has no events in Redis.
    if (change.kind === "flush") continue;
    const { kind, key, cause } = change;
    if (kind === "expire") {
      events.push({ type: "x", name: "expired", key });
      continue;
    }
    const command = cause?.command ?? "set";
    const nth = counts.get(command) ?? 0;
    counts.set(command, nth + 1);
    for (const name of namesOf(command, { gone: kind === "delete", expires: cause?.expires === true, nth }))
      events.push({ type: name[0]!, name: name.slice(2), key });
  }
  return events;
}

function namesOf(command: string, change: KeyChange): readonly KeyEventName[] {
  const event = findCommand(command)?.event;
  if (typeof event === "function") return event(change);
  if (change.gone) return ["g del"];
  return event === undefined ? [] : [event];
}
