/** What the servers and gateways of a keyspace have published of themselves, and the order of their releases. */
import { type Published, publishedOf, RENEW_MS } from "../../../api/objects/published.ts";
import { SIGNATURES_KEY } from "../../../api/objects/served.ts";
import type { Call } from "../../../api/types/call.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import type { Caller } from "../../../client/calls/caller.ts";
import type { Names } from "../../../client/keyspaces/names.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import type { TimerHandle } from "../../../core/world.ts";
import { idOfName, type Release } from "./release.ts";

const RETRY_MS = 1_000;
/** For so long after its last program has gone, a release is expected back. */
export const GRACE_MS = 600_000;

interface Keyspace {
  readonly caller: Caller;
  readonly names: Names;
}

export async function published(keyspace: Keyspace): Promise<Published[]> {
  const all = hashCalls.getAll();
  const reply = await keyspace.caller.read(...request(keyspace, all), { consistency: "linearizable" });
  return all.decode(reply).map(publishedOf);
}

export const isRecent = ({ last }: Published, now: number): boolean => now - last < GRACE_MS;

/** Begins a server's entry, which ends with the id of its release. */
export const SERVES = "serves=";

/** When a server first ran this release. Infinite if none has. */
export const firstServed = (all: readonly Published[], { id }: Release): number =>
  all.find(({ entry }) => entry === SERVES + id)?.first ?? Infinity;

/** Whether code of the release `own` is at least as late as `asked`. */
export function covers(all: readonly Published[], own: Release, asked: Release): boolean {
  if (own.version !== asked.version) return own.version > asked.version;
  if (asked.id === "" || asked.id === own.id) return true;
  return own.id !== "" && firstServed(all, own) > firstServed(all, asked);
}

/** The entry of a gateway that has this release of the class, and takes the pages of the release `pages`. */
export const pagesEntryOf = ({ id }: Release, pages: string): string => `pages=${id}${idOfName(pages)}`;

/** Whether gateways have had both releases of the class, but never for the same pages. */
export function haveOtherPages(all: readonly Published[], one: Release, other: Release): boolean {
  const pagesOf = (release: Release): string[] => {
    const prefix = pagesEntryOf(release, "");
    return all.flatMap(({ entry }) => (entry.startsWith(prefix) ? entry.slice(prefix.length) : []));
  };
  const [ones, others] = [pagesOf(one), pagesOf(other)];
  return ones.length > 0 && others.length > 0 && !ones.some((pages) => others.includes(pages));
}

/** Keeps the entries of a server or a gateway recent. */
export class Publisher {
  readonly #keyspace: Keyspace;
  readonly #entries: readonly string[];
  readonly #time: () => number | Promise<number>;
  readonly #report: (error: unknown) => void;
  readonly #renewMs: number;
  #timer: TimerHandle | undefined;
  #stopFollowing: (() => void) | undefined;
  #isStopped = false;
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
    const [time, all] = await Promise.all([this.#time(), published(this.#keyspace)]);
    const now = Math.floor(time);
    this.startedAt = Math.min(this.startedAt, now);
    const firsts = new Map(all.map(({ entry, first }) => [entry, first]));
    // Clocks differ a little, and a new release has to follow all that it finds.
    const next = all.reduce(
      (at, { entry, first }) => (entry.startsWith(SERVES) ? Math.max(at, first + 1) : at),
      now,
    );
    const fields = this.#entries.map(
      (entry) => [entry, `${firsts.get(entry) ?? (entry.startsWith(SERVES) ? next : now)} ${now}`] as const,
    );
    await this.#keyspace.caller.write(...request(this.#keyspace, hashCalls.set(fields)), "harmless");
  }
}

function request({ names }: Keyspace, { name, rest }: Call<unknown>) {
  const key = names.inside(SIGNATURES_KEY);
  return [
    { kind: "keys", keyspace: names.keyspace, keys: [key] },
    { kind: "command", name, args: [key, ...rest] },
  ] as const;
}
