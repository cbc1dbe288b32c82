/**
 * A sorted set of things that a process has begun, and that another has to finish if it dies. The score of
 * a member names its owner. Nothing is renewed, so members cost no writes while they last.
 */
import type { Call } from "../../api/types/call.ts";
import * as sortedSetCalls from "../../api/types/sorted-set/calls.ts";
import { Batcher, writeBatcher } from "../../client/calls/batcher.ts";
import type { Caller } from "../../client/calls/caller.ts";
import { RETRY_MS } from "../../client/directory/remote.ts";
import type { ClientDriver } from "../../client/driver.ts";
import type { Names } from "../../client/schema/names.ts";
import { encodeText } from "../../client/calls/utf8.ts";
import { isTransient } from "../../client/watch/waiting.ts";
import { hash64 } from "../../core/encoding/hash64.ts";

type Entry = sortedSetCalls.Scored<string>;

/** The owner of the members that any process may finish. */
export const NOBODY = 0;

const PAGE = 256;

export function ownerNumber(process: string): number {
  const { high, low } = hash64(encodeText(process));
  return 1 + (high >>> 14) * 2 ** 32 + (low >>> 0);
}

/** Repeats `attempt` after transient errors, until the client is closed. */
export async function retrying<T>(
  driver: ClientDriver,
  attempt: () => Promise<T>,
  passes = isTransient,
): Promise<T> {
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (driver.closed || !passes(error)) throw error;
      await driver.sleep(RETRY_MS);
    }
  }
}

export class OwnedSet {
  readonly #caller: Caller;
  readonly #target: { readonly kind: "keys"; readonly keyspace: string; readonly keys: Uint8Array[] };
  readonly #add: Batcher<Entry, void>;
  readonly #transfer: Batcher<Entry, void>;
  readonly #remove: Batcher<string, void>;
  readonly #scores: Batcher<string, number | null>;

  constructor(caller: Caller, names: Names, key: string) {
    this.#caller = caller;
    this.#target = { kind: "keys", keyspace: names.keyspace, keys: [names.inside(key)] };
    const { driver } = caller;
    const retried = (call: Call<unknown>) => retrying(driver, () => this.#write(call));
    this.#add = writeBatcher(driver, PAGE, (entries) => this.#write(sortedSetCalls.add(entries, ["new"])));
    this.#transfer = writeBatcher(driver, PAGE, (entries) =>
      retried(sortedSetCalls.add(entries, ["existing"])),
    );
    this.#remove = writeBatcher(driver, PAGE, (members) => retried(sortedSetCalls.remove(members)));
    this.#scores = new Batcher(driver, PAGE, (members) =>
      retrying(driver, () => this.#read(sortedSetCalls.scores(members))),
    );
  }

  /** Not repeated after an unknown outcome, which could bring back a member that is finished. */
  async add(member: string, owner: number): Promise<void> {
    await this.#add.ask({ member, score: owner });
  }

  /** Does nothing if the member has been removed. */
  async transfer(member: string, owner: number): Promise<void> {
    await this.#transfer.ask({ member, score: owner });
  }

  async remove(member: string): Promise<void> {
    await this.#remove.ask(member);
  }

  /** Null if the member has been removed. */
  ownerOf(member: string): Promise<number | null> {
    return this.#scores.ask(member);
  }

  /** Takes one read for each. */
  async owners(): Promise<readonly number[]> {
    const owners: number[] = [];
    for (;;) {
      const [first] = await this.#range([`(${owners.at(-1) ?? -1}`, "+inf"], 0, 1);
      if (first === undefined) return owners;
      owners.push(first.score);
    }
  }

  countOf(owner: number): Promise<number> {
    return this.#read(sortedSetCalls.countByScore([owner, owner]));
  }

  /** Some are missed if others are removed meanwhile. */
  async membersOf(owner: number): Promise<readonly string[]> {
    const members: string[] = [];
    const decoder = new TextDecoder();
    for (;;) {
      const page = await this.#range([owner, owner], members.length, PAGE);
      for (const { member } of page) members.push(decoder.decode(member));
      if (page.length < PAGE) return members;
    }
  }

  #range(bounds: (string | number)[], offset: number, limit: number): Promise<sortedSetCalls.Scored[]> {
    return this.#read(sortedSetCalls.rangeByScore(bounds, { reverse: false, offset, limit }));
  }

  async #read<R>(call: Call<R>): Promise<R> {
    const options = { consistency: "linearizable" } as const;
    return call.decode(await this.#caller.read(this.#target, this.#command(call), options));
  }

  #write(call: Call<unknown>): Promise<unknown> {
    return this.#caller.write(this.#target, this.#command(call), "plain", { delivery: "exactly-once" });
  }

  #command({ name, rest }: Call<unknown>) {
    return { kind: "command", name, args: [...this.#target.keys, ...rest] } as const;
  }
}
