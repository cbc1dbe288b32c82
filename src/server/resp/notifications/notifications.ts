/**
 * Keyspace notifications: publishes key changes to this node's subscribers of `__keyspace@N__:KEY` and
 * `__keyevent@N__:EVENT`. While enabled, the node watches every shard, so it reports writes made through any
 * node, each once and in order per shard. While disabled, nothing is watched.
 *
 * A subscriber that stays connected has missed nothing. A running watch has no gaps, so changes are missed only
 * before a watch starts or after it ends: `#onStart` and `#onEnd` interrupt the subscribers of its database.
 */
import type { WatchHandle } from "../../../api/watch.ts";
import type { ErrorCode } from "../../../core/errors.ts";
import type { GroupId } from "../../../core/ids.ts";
import { databaseOfKeyspace } from "../../../core/keys/databases.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import type { Logger } from "../../../core/world.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { canonicalFlags } from "../../options/notification-flags.ts";
import { Notifier } from "./notifier.ts";

/** Notifications may take so long to begin once they are enabled, as a node without a replica has to ask one. */
const ENABLING_MS = 1000;

interface Followed {
  readonly group: GroupId;
  readonly database: number;
  /** Null between two watches. */
  handle: WatchHandle | null;
  /** Everything up to this revision has been told. Null: the next watch begins at the present. */
  from: number | null;
  /** A watch that begins at the present after this time has skipped changes that were due. */
  dueAt: number;
  /** Its last watch has failed, and no other has started. */
  isFailing: boolean;
}

export class Notifications {
  readonly #node: KvorumNode;
  readonly #log: Logger;
  readonly #notifier: Notifier;
  readonly #shards = new Map<GroupId, Followed>();
  /** This node's own flags, which the cluster's setting overrides. */
  #own = "";
  #flags = "";
  /**
   * Shards that exist when notifications are enabled are watched from that point, and later ones from their
   * beginning.
   */
  #isFollowing = false;
  #hasStarted = false;

  constructor(node: KvorumNode, log: Logger) {
    this.#node = node;
    this.#log = log;
    this.#notifier = new Notifier(() => node.channels);
    node.catalog.onChange(() => this.follow());
    node.whenReady(() => {
      this.follow();
      this.#hasStarted = true;
    });
  }

  get flags(): string {
    return canonicalFlags(this.#node.catalog.settings().notifyKeyspaceEvents ?? this.#own) ?? "";
  }

  /** Sets this node's own flags. */
  set flags(flags: string) {
    this.#own = flags;
    this.follow();
  }

  /** Picks up the setting and the shards. Call it periodically too, to renew watches that have failed. */
  follow(): void {
    const wasOn = isOn(this.#flags);
    this.#flags = this.flags;
    if (!isOn(this.#flags)) {
      for (const { handle } of this.#shards.values()) handle?.close();
      this.#shards.clear();
      this.#isFollowing = false;
      return;
    }
    // A node that starts may learn of a setting that has long been in force.
    const dueAt = !wasOn && this.#hasStarted ? this.#node.wall() + ENABLING_MS : -Infinity;
    const from = this.#isFollowing ? 0 : null;
    const listed = new Set<GroupId>();
    for (const { name, replication, shardList } of this.#node.keyspaces()) {
      // A node that is starting lists no keyspaces yet.
      this.#isFollowing = true;
      if (!promisesOf(replication).ordered) continue;
      const database = databaseOfKeyspace(name);
      for (const { group } of shardList) {
        listed.add(group);
        if (!this.#shards.has(group))
          this.#shards.set(group, { group, database, handle: null, from, dueAt, isFailing: false });
      }
    }
    const failing = new Set<number>();
    for (const shard of this.#shards.values()) {
      // The watch of a shard that is no longer listed may have more to tell, and ends by itself.
      if (listed.has(shard.group)) shard.handle ??= this.#watch(shard);
      else if (shard.handle === null && listed.size > 0) this.#abandon(shard);
      if (shard.isFailing) failing.add(shard.database);
    }
    // Reconnected subscribers are disconnected again only if another node can serve them better.
    if (failing.size > 0 && !this.#node.status().ready)
      for (const database of failing) this.#notifier.interrupt(database);
  }

  #watch(shard: Followed): WatchHandle {
    const { group, database, from } = shard;
    const handle = this.#node.watch(group, from === null ? { causes: true } : { causes: true, from }, {
      onStart: (revision) => this.#onStart(shard, revision),
      onEvents: (events) => {
        this.#notifier.tell(database, this.#flags, events);
        if (!this.#notifier.isBusy) return;
        handle.pause();
        this.#notifier.after(() => handle.resume());
      },
      onEnd: (error, detail, resumeFrom) => this.#onEnd(shard, error, detail, resumeFrom),
    });
    return handle;
  }

  #onStart(shard: Followed, revision: number): void {
    const hasSkipped = shard.from === null && revision > 0 && this.#node.wall() > shard.dueAt;
    if (hasSkipped) this.#notifier.interrupt(shard.database);
    shard.isFailing = false;
  }

  #onEnd(shard: Followed, error: ErrorCode, detail: string, resumeFrom: number | null): void {
    const { group, database } = shard;
    shard.handle = null;
    shard.dueAt = -Infinity;
    if (error === "compacted") {
      this.#log.warn(
        { group, detail },
        "keyspace notifications were missed: their subscribers are interrupted",
      );
      shard.from = null;
      shard.handle = this.#watch(shard);
    } else if (error === "unknown-keyspace") this.#abandon(shard);
    else {
      shard.from = resumeFrom;
      // A node that closes ends all subscriptions itself, in good order.
      if (!shard.isFailing && error !== "closing") this.#notifier.interrupt(database);
      shard.isFailing = true;
    }
  }

  /** The shard is gone, perhaps with last changes that had not reached this node. */
  #abandon({ group, database }: Followed): void {
    this.#shards.delete(group);
    this.#notifier.interrupt(database);
  }
}

const isOn = (flags: string): boolean => /[KE]/.test(flags) && /[^KEmn]/.test(flags);
