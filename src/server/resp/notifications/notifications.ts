/**
 * Keyspace notifications: changes of keys as messages in `__keyspace@0__:KEY` and `__keyevent@0__:EVENT`, for those who listen at this
 * node. While they are off, nothing is watched. While they are on, this node watches every shard, so it tells of writes that came in anywhere, by
 * any client, each once and a shard's in their order.
 */
import { isCutOff } from "../../../core/cut-off.ts";
import { promisesOf } from "../../../core/replications.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { Logger } from "../../../core/world.ts";
import { type KvorumNode, type WatchHandle } from "../../../node/api.ts";
import { eventsOf, type KeyEvent } from "./events.ts";

export class Notifications {
  readonly #node: KvorumNode;
  readonly #log: Logger;
  readonly #watched = new Map<GroupId, WatchHandle>();
  /** Where the watch of a shard goes on that was interrupted; null: with what comes next. */
  readonly #resume = new Map<GroupId, number | null>();
  /** The shards of which this node hears nothing. */
  readonly #cutOff = new Set<GroupId>();
  #flags = "";
  /** The shards that there were when they were turned on are watched from then on, later ones from their beginning. */
  #isFollowing = false;

  constructor(node: KvorumNode, log: Logger) {
    this.#node = node;
    this.#log = log;
  }

  get flags(): string {
    return this.#flags;
  }

  /** Canonical ones. */
  set flags(flags: string) {
    this.#flags = flags;
    this.follow();
  }

  /** Shards come and go: to be called now and then. */
  follow(): void {
    const isOn = /[KE]/.test(this.#flags) && /[^KEmn]/.test(this.#flags);
    const groups = new Set<GroupId>();
    if (isOn)
      for (const { replication, shardList } of this.#node.keyspaces())
        if (promisesOf(replication).ordered) for (const { group } of shardList) groups.add(group);
    for (const [group, handle] of this.#watched) {
      if (groups.has(group)) continue;
      handle.close();
      this.#watched.delete(group);
    }
    if (!isOn) this.#resume.clear();
    for (const group of this.#cutOff) if (!groups.has(group)) this.#cutOff.delete(group);
    // Subscribers that come back are sent away again only if another node can serve them better.
    if (this.#cutOff.size > 0 && !this.#node.status().ready) this.#interrupt();
    for (const group of groups) {
      if (this.#watched.has(group)) continue;
      const known = this.#resume.get(group);
      this.#watch(group, known === undefined && this.#isFollowing ? 0 : (known ?? null));
    }
    this.#isFollowing = groups.size > 0;
  }

  /** `from`: everything up to there has been told; null: begin with what comes next. */
  #watch(group: GroupId, from: number | null): void {
    const options = from === null ? { causes: true } : { causes: true, from };
    const handle = this.#node.watch(group, options, {
      onStart: () => void this.#cutOff.delete(group),
      onEvents: (events) => {
        for (const { changes } of events) for (const event of eventsOf(changes)) this.#tell(event);
      },
      onEnd: (error, detail, resumeFrom) => {
        this.#watched.delete(group);
        this.#resume.set(group, resumeFrom);
        if (isCutOff(error, detail) && !this.#cutOff.has(group)) {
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

  #tell({ type, name, key }: KeyEvent): void {
    if (!this.#flags.includes("A") && !this.#flags.includes(type)) return;
    const { channels } = this.#node;
    const event = Buffer.from(name);
    if (this.#flags.includes("K")) channels.tellHere(Buffer.concat([KEYSPACE, key]), event);
    if (this.#flags.includes("E")) channels.tellHere(Buffer.concat([KEYEVENT, event]), key);
  }
}

const KEYSPACE = Buffer.from("__keyspace@0__:");
const KEYEVENT = Buffer.from("__keyevent@0__:");
