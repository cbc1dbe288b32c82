/** What the servers and gateways of a keyspace have published of themselves, and the order of their releases. */
import {
  fieldOf,
  GRACE_MS,
  PAGES,
  type Published,
  publishedOf,
  RENEW_MS,
  SERVES,
} from "../../../api/objects/published.ts";
import { bytesOfText } from "../../../api/objects/messages.ts";
import { SIGNATURES_KEY } from "../../../api/objects/served.ts";
import type { Call } from "../../../api/types/call.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import type { Caller } from "../../../client/calls/caller.ts";
import type { Names } from "../../../client/schema/names.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import type { TimerHandle } from "../../../core/world.ts";
import { firstPublished, pruningOf } from "./pruning.ts";
import { idOfName, isNamed, isOtherBuild, type Release } from "./release.ts";

const RETRY_MS = 1_000;

export interface Keyspace {
  readonly caller: Caller;
  readonly names: Names;
}

export async function published(keyspace: Keyspace): Promise<Published[]> {
  return (await read(keyspace, hashCalls.getAll())).map(publishedOf);
}

/** When a server first ran this release. Infinite if none has. */
export const firstServed = (all: readonly Published[], { id }: Release): number =>
  firstPublished(all, SERVES + id);

/** Whether code of the release `own` is at least as late as `asked`. */
export function covers(all: readonly Published[], own: Release, asked: Release): boolean {
  if (own.version !== asked.version) return own.version > asked.version;
  if (asked.id === "" || asked.id === own.id) return true;
  return own.id !== "" && firstServed(all, own) > firstServed(all, asked);
}

/** The entry of a server of a named release. Without a build, this begins the entries of all its builds. */
export const buildEntryOf = ({ id, build = "" }: Pick<Release, "id" | "build">): string =>
  `build ${id} ${build}`;

/** Whether these are builds of one release, and a server has run `other` before any ran `one`. */
export const isLaterBuild = (all: readonly Published[], one: Release, other: Release): boolean =>
  isOtherBuild(one, other) &&
  firstPublished(all, buildEntryOf(one)) > firstPublished(all, buildEntryOf(other));

/** The entry of a gateway that has this release of the class, and takes the pages of the release `pages`. */
export const pagesEntryOf = ({ id }: Release, pages: string): string => PAGES + id + idOfName(pages);

function pagesOf(all: readonly Published[], release: Release): string[] {
  const prefix = pagesEntryOf(release, "");
  return all.flatMap(({ entry }) => (entry.startsWith(prefix) ? entry.slice(prefix.length) : []));
}

/** Whether gateways have had both releases of the class, but never for the same pages. */
export function haveOtherPages(all: readonly Published[], one: Release, other: Release): boolean {
  const [ones, others] = [pagesOf(all, one), pagesOf(all, other)];
  return ones.length > 0 && others.length > 0 && !ones.some((pages) => others.includes(pages));
}

/** Whether the pages of `asked` have a release, and no gateway is known to take them with the version of `own`. */
export function mayMisreadVersion(all: readonly Published[], asked: Release, own: Release): boolean {
  if (asked.version === own.version || isNamed(asked)) return false;
  // Entries have no version, so those of one digest prove nothing.
  const [pages, taken] = [pagesOf(all, asked), asked.id === own.id ? [] : pagesOf(all, own)];
  return pages.length > 0 && !pages.some((each) => taken.includes(each));
}

/** Keeps the entries of a server or a gateway recent, and prunes those of programs that have gone. */
export class Publisher {
  readonly #keyspace: Keyspace;
  readonly #entries: readonly string[];
  readonly #time: () => number | Promise<number>;
  readonly #report: (error: unknown) => void;
  readonly #renewMs: number;
  #timer: TimerHandle | undefined;
  #stopFollowing: (() => void) | undefined;
  #isStopped = false;
  #prunedAt = -Infinity;
  /** The cluster's time of its first publication. */
  startedAt = Infinity;

  /** `time` is the cluster's. */
  constructor(
    keyspace: Keyspace,
    entries: readonly string[],
    time: () => number | Promise<number>,
    report: (error: unknown) => void,
    renewMs = RENEW_MS,
  ) {
    this.#keyspace = keyspace;
    this.#entries = entries;
    this.#time = time;
    this.#report = report;
    this.#renewMs = renewMs;
  }

  /** Publishes now, and then regularly until `stop`. Never rejects. */
  async publish(): Promise<void> {
    const { driver } = this.#keyspace.caller;
    if (this.#entries.length === 0) return;
    if (!this.#isStopped) this.#stopFollowing ??= this.#followKeyspace();
    let delay = this.#renewMs;
    try {
      await this.#write();
    } catch (error) {
      if (isTransient(error)) delay = RETRY_MS;
      else if (!this.#isStopped) this.#report(error);
    }
    this.#timer?.cancel();
    if (!this.#isStopped && !driver.closed)
      this.#timer = driver.clock.setTimer(delay, () => void this.publish());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#stopFollowing?.();
  }

  /** A keyspace that is created anew or restored has other groups, and lacks the entries. */
  #followKeyspace(): () => void {
    const { caller, names } = this.#keyspace;
    const firstGroup = () => caller.driver.keyspace(names.keyspace)?.shardList[0]?.group;
    let known = firstGroup();
    return caller.driver.onTopology(() => {
      const group = firstGroup();
      if (group !== undefined && group !== known) caller.driver.defer(() => void this.publish());
      known = group;
    });
  }

  async #write(): Promise<void> {
    const own = this.#prunedAt === -Infinity ? [] : await this.#ownEntries();
    const now = Math.floor(await this.#time());
    this.startedAt = Math.min(this.startedAt, now);
    // Most renewals read no other entry, so their cost does not depend on the history.
    const readsAll = own.length < this.#entries.length || now - this.#prunedAt >= GRACE_MS;
    const all = readsAll ? await published(this.#keyspace) : own;
    const renewed = this.#entries.map((entry) => renewal(all, entry, now));
    await write(this.#keyspace, hashCalls.set(renewed.map(fieldOf)));
    if (!readsAll) return;
    const others = all.filter(({ entry }) => !this.#entries.includes(entry));
    const { history, deleted } = pruningOf([...others, ...renewed], now);
    if (history !== null) await write(this.#keyspace, hashCalls.set([fieldOf(history)]));
    if (deleted.length > 0) await write(this.#keyspace, hashCalls.remove(deleted));
    this.#prunedAt = now;
  }

  async #ownEntries(): Promise<Published[]> {
    const values = await read(this.#keyspace, hashCalls.getMany(this.#entries));
    return values.flatMap((value, at) =>
      value === null ? [] : publishedOf([bytesOfText(this.#entries[at]!), value]),
    );
  }
}

function renewal(all: readonly Published[], entry: string, now: number): Published {
  const present = all.find((each) => each.entry === entry);
  if (present !== undefined) return { ...present, last: now };
  let first = firstPublished(all, entry);
  if (first === Infinity) {
    // Clocks differ a little, and a new release has to follow all that it finds.
    const earlier = entry.startsWith(SERVES) ? all.filter((each) => each.entry.startsWith(SERVES)) : [];
    first = earlier.reduce((at, each) => Math.max(at, each.first + 1), now);
  }
  return { entry, first, last: now, content: "" };
}

export const read = async <R>(keyspace: Keyspace, call: Call<R>, hash = SIGNATURES_KEY): Promise<R> =>
  call.decode(await keyspace.caller.read(...request(keyspace, call, hash), { consistency: "linearizable" }));

export const write = async <R>(keyspace: Keyspace, call: Call<R>, hash = SIGNATURES_KEY): Promise<R> =>
  call.decode(await keyspace.caller.write(...request(keyspace, call, hash), "harmless"));

function request({ names }: Keyspace, { name, rest }: Call<unknown>, hash: string) {
  const key = names.inside(hash);
  return [
    { kind: "keys", keyspace: names.keyspace, keys: [key] },
    { kind: "command", name, args: [key, ...rest] },
  ] as const;
}
