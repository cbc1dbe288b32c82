/**
 * An operator does anything at random with the real commands: backs up, follows, prunes, restores in every way,
 * interrupts, abandons, repeats, and runs two restores at once. Whenever keys are open, they must equal a model.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { isMerging, type Replication } from "../../../src/core/replication/replications.ts";
import { SeededRandom } from "../../../src/core/seeded-random.testkit.ts";
import { extent, seeds } from "../../extent.ts";
import { type Attempt, isExplained, type Keys, type Value } from "./operator-model.testkit.ts";
import { type Command, Site } from "./operator.testkit.ts";

const PROTOCOLS: readonly Replication[] = ["raft", "primary", "chain", "active", "paxos", "quorum", "gossip"];
const STEPS = extent({ gate: 12, soak: 30 });
/** Those that end in `h` are hashes, where the protocol has them. */
const NAMES = ["a1", "a2", "a3", "ah", "b1", "b2", "b3", "bh"];
const NOTHING: Keys = Object.fromEntries(NAMES.map((name) => [name, undefined]));
const POLLING = { interval: 10, timeout: 20_000 };

interface Restore extends Omit<Attempt, "saved" | "hasSucceeded"> {
  readonly into: string;
  /** The moment that `--at` names. */
  readonly at?: number;
}

/** The keys from one moment on. */
interface Saved {
  readonly id: string;
  readonly time: number;
  readonly keys: Keys;
}

interface Destination {
  /** The keys before the `attempts`. */
  keys: Keys;
  attempts: Attempt[];
}

const areEqual = (all: readonly Keys[]): boolean => all.every((keys) => isDeepStrictEqual(keys, all[0]));

const site = new Site();
beforeAll(() => site.start());
afterAll(() => site.close());

class Operator {
  readonly #random: SeededRandom;
  readonly #replication: Replication;
  readonly #name: string;
  readonly #copy: string;
  readonly #backups: string;
  readonly #destinations = new Map<string, Destination>();
  readonly #story: string[] = [];
  #saved: Saved[] = [];
  /** What each command line was restoring, until its keys are open again. */
  readonly #unfinished = new Map<string, { readonly into: string; readonly saved: Saved }>();
  #last: Restore | null = null;
  #written = 0;

  constructor(replication: Replication, seed: number) {
    this.#random = new SeededRandom(100 * seed + PROTOCOLS.indexOf(replication));
    this.#replication = replication;
    this.#name = `${replication}${seed}`;
    this.#copy = `copy-${this.#name}`;
    this.#backups = join(site.folder, this.#name);
    for (const name of [this.#name, this.#copy])
      this.#destinations.set(name, { keys: NOTHING, attempts: [] });
  }

  /** Returns how many restores have succeeded. */
  async work(): Promise<number> {
    await this.#create();
    await this.#backUp();
    await (this.#replication === "paxos" ? this.#backUp() : this.#follow());
    for (let step = 0; step < STEPS; step++) {
      await this.#pick([this.#restore, this.#interrupt, this.#race, this.#keep]).call(this);
      await this.#check();
      const closed = (await site.restoring()).filter((name) => this.#destinations.has(name));
      for (const name of new Set(closed))
        if (this.#chance(0.5) || this.#destinations.get(name)!.attempts.length > 3) await this.#abandon(name);
    }
    return this.#story.filter((line) => line.startsWith("exit 0")).length;
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.#random.next() * choices.length)]!;
  }

  #chance(share: number): boolean {
    return this.#random.next() < share;
  }

  #must(line: string): Promise<string> {
    this.#story.push(line);
    return site.must(line, this.#pick([0, 1, 2]));
  }

  async #create(): Promise<void> {
    await this.#must(`keyspace create ${this.#name} --replication ${this.#replication} --shards 2`);
  }

  #isHash(name: string): boolean {
    return name.endsWith("h") && this.#replication !== "paxos";
  }

  /** Changes most keys through the second node. Each group of keys keeps one, so that any selection can be restored. */
  async #write(): Promise<Keys> {
    const [redis, destination] = [site.redis[1]!, this.#destinations.get(this.#name)!];
    const keys: Record<string, Value | undefined> = { ...destination.keys };
    for (const name of NAMES) {
      const [key, value, present] = [`${this.#name}:${name}`, String(++this.#written), keys[name]];
      const isDeleted = this.#chance(0.5) && !name.endsWith("1");
      if (this.#isHash(name)) {
        const [oldest, ...others] = Object.entries(present ?? {});
        await redis.hset(key, `f${value}`, value);
        if (oldest !== undefined) await redis.hdel(key, oldest[0]);
        keys[name] = { ...Object.fromEntries(others), [`f${value}`]: value };
      } else if (isDeleted && present !== undefined) keys[name] = void (await redis.del(key));
      else keys[name] = (await redis.set(key, value)) && value;
    }
    this.#story.push(`write ${JSON.stringify(keys)}`);
    return (destination.keys = keys);
  }

  /** The keys that are open at a node. */
  async #read(keyspace: string, node: number): Promise<Keys> {
    const redis = site.redis[node]!;
    const read = async (name: string): Promise<Value | undefined> => {
      if (!this.#isHash(name)) return (await redis.get(`${keyspace}:${name}`)) ?? undefined;
      const fields = await redis.hgetall(`${keyspace}:${name}`);
      return Object.keys(fields).length === 0 ? undefined : fields;
    };
    const entries = NAMES.map((name) =>
      read(name).then(
        (value) => [[name, value] as const],
        (error: Error) => (error.message.includes("closed until") ? [] : Promise.reject(error)),
      ),
    );
    return Object.fromEntries((await Promise.all(entries)).flat());
  }

  /** `isRunning`: a command is held up, and may still have an effect. */
  async #check(isRunning = false): Promise<void> {
    const merges = isMerging(this.#replication);
    for (const [name, destination] of this.#destinations) {
      // A node that has not yet heard of an opening refuses the keys a little longer.
      const isOver = !isRunning && !(await site.restoring()).includes(name);
      const isRight = (all: readonly Keys[]): boolean =>
        (!isOver || areEqual(all)) &&
        all.every((open) => isExplained(destination.keys, destination.attempts, open, merges));
      // Only replicas that merge may be stale.
      const deadline = performance.now() + (merges ? POLLING.timeout : 0);
      let all = await this.#readAll(name);
      for (; !isRight(all) && performance.now() < deadline; all = await this.#readAll(name))
        await sleep(POLLING.interval);
      expect(isRight(all), `${name} has ${JSON.stringify(all)} after\n${this.#story.join("\n")}\n`).toBe(
        true,
      );
      if (isOver) this.#settle(name, all[0]!);
    }
  }

  #readAll(keyspace: string): Promise<Keys[]> {
    return Promise.all([0, 1, 2].map((node) => this.#read(keyspace, node)));
  }

  #settle(name: string, keys: Keys): void {
    this.#destinations.set(name, { keys, attempts: [] });
    for (const [line, { into }] of this.#unfinished) if (into === name) this.#unfinished.delete(line);
  }

  async #backUp(): Promise<void> {
    const keys = await this.#write();
    const line = `backup ${this.#backups} --keyspace ${this.#name} --json`;
    const { id, time } = JSON.parse(await this.#must(line)) as { id: string; time: string };
    this.#saved.push({ id, time: Date.parse(time), keys });
  }

  /** The followed replica lacks writes when the backup is taken, and some of them are undone before it gets them. */
  async #follow(): Promise<void> {
    const catchUp = isMerging(this.#replication) ? site.lag(5000, "lost") : site.lag(200, "late");
    const first = await this.#write();
    const line = `backup ${this.#backups} --keyspace ${this.#name} --follow --resolution 100ms`;
    this.#story.push(line);
    const { process, exitCode } = await site.command(line);
    const [, id] = await process.printed(/^backup (\S+):/m);
    const row = async (): Promise<{ time: string; until: string }> =>
      (
        JSON.parse(await site.must(`backup list ${this.#backups} --json`)) as Awaited<
          ReturnType<typeof row>
        >[]
      ).at(-1)!;
    const nextMoment = async (): Promise<number> => {
      const now = Date.now();
      let time = 0;
      await expect
        .poll(async () => (time = Date.parse((await row()).until)), POLLING)
        .toBeGreaterThan(now + 250);
      return time;
    };
    this.#saved.push({ id: id!, time: Date.parse((await row()).time), keys: first });
    const keys = await this.#write();
    await sleep(150);
    catchUp();
    await this.#check();
    this.#saved.push({ id: id!, time: await nextMoment(), keys });
    process.signal("SIGINT");
    expect(await exitCode).toBe(0);
    await this.#finish(await this.#begin(this.#restoreOf("replace", this.#name, "", "")));
    await this.#check();
  }

  get #isSettled(): boolean {
    return this.#destinations.get(this.#name)!.attempts.length === 0;
  }

  /** Life goes on, unless a restore is unfinished. */
  async #keep(): Promise<void> {
    if (!this.#isSettled) return;
    await (this.#replication !== "paxos" && this.#chance(0.2) ? this.#follow() : this.#backUp());
    if (this.#chance(0.5)) await this.#must(`backup prune ${this.#backups} --keep 3`);
    this.#saved = this.#saved.filter(({ id }) => existsSync(join(this.#backups, `manifests/${id}.json`)));
    if (this.#chance(0.5)) await this.#write();
  }

  #restoreOf(how: Restore["how"], into: string, prefix: string, flags: string, at?: number): Restore {
    const words = [
      `restore ${this.#backups}`,
      flags === "" ? `--keyspace ${this.#name}` : flags,
      into === this.#copy ? `--as ${into}` : [],
      how === "plain" ? [] : `--${how}`,
      at === undefined ? [] : `--at ${new Date(at).toISOString()}`,
    ];
    return { line: words.flat().join(" "), how, into, prefix, ...(at !== undefined && { at }) };
  }

  #anyRestore(): Restore {
    if (this.#last !== null && this.#chance(0.4) && this.#savedAt(this.#last.at) !== undefined)
      return this.#last;
    const into = this.#pick([this.#name, this.#copy]);
    const how = this.#pick<Restore["how"]>(
      into === this.#copy ? ["plain", "plain", "merge", "replace"] : ["plain", "merge", "replace", "replace"],
    );
    const prefix = this.#pick(["", "", "", "a", "b"]);
    const byPattern = into === this.#name && this.#chance(0.5);
    const flags =
      prefix === ""
        ? ""
        : byPattern
          ? `--match ${this.#name}:${prefix}*`
          : `--prefix ${this.#name}:${prefix}`;
    return this.#restoreOf(
      how,
      into,
      prefix,
      flags,
      this.#chance(0.5) ? this.#pick(this.#saved).time : undefined,
    );
  }

  #savedAt(time = Infinity): Saved | undefined {
    return this.#saved.findLast((each) => each.time <= time && (time === Infinity || each.time === time));
  }

  /** Starts a restore, and checks that it has chosen the right moment. */
  async #begin(restore: Restore, holdAt = Infinity): Promise<[Command, Attempt]> {
    const { line, into, at } = (this.#last = restore);
    const node = this.#pick([0, 1, 2]);
    if (this.#chance(0.3)) site.lag(100, "late");
    const command = await site.command(line, node, holdAt);
    await command.stalled;
    this.#story.push(`${line} at n${node + 1}, held up at ${holdAt}: ${command.process.out()}`);
    const [, id, time] = /^backup (\S+) .* (\S+)$/m.exec(command.process.out()) ?? [];
    const saved = this.#saved.findLast((each) => each.id === id && each.time <= Date.parse(time!));
    const same = line.replace(" --merge", "");
    expect(
      [this.#savedAt(at), this.#unfinished.get(same)?.saved],
      `${this.#story.join("\n")}${command.process.err()}`,
    ).toContain(saved ?? null);
    this.#unfinished.set(same, { into, saved: saved! });
    const attempt: Attempt = { ...restore, saved: saved!.keys };
    this.#destinations.get(into)!.attempts.push(attempt);
    return [command, attempt];
  }

  async #finish([command, attempt]: [Command, Attempt]): Promise<void> {
    await command.release();
    const code = await command.exitCode;
    attempt.hasSucceeded = code === 0;
    this.#story.push(`exit ${code} of ${attempt.line}: ${command.process.err()}`);
  }

  async #restore(): Promise<void> {
    const restore = this.#anyRestore();
    const { keys, attempts } = this.#destinations.get(restore.into)!;
    const hasKeys = NAMES.some((name) => name.startsWith(restore.prefix) && keys[name] !== undefined);
    const isAllowed = attempts.length === 0 && (restore.how !== "plain" || !hasKeys);
    const begun = await this.#begin(restore);
    await this.#finish(begun);
    if (isAllowed) expect(begun[1].hasSucceeded, `refused after\n${this.#story.join("\n")}`).toBe(true);
    if (restore.into === this.#copy && begun[1].hasSucceeded === true && this.#chance(0.7)) {
      await this.#check();
      await this.#drop(this.#copy);
    }
  }

  #anyRequest(): number {
    return Math.floor(this.#random.next() * 9);
  }

  /** Most random commands would be refused, or choose the same moment. */
  #anyRollback(into: string): Restore {
    return this.#restoreOf("replace", into, "", "", this.#pick([undefined, this.#saved[0]!.time]));
  }

  /** The last request of the command may arrive after another restore. */
  async #interrupt(): Promise<void> {
    const restore = this.#chance(0.5)
      ? this.#anyRestore()
      : this.#anyRollback(this.#pick([this.#name, this.#copy]));
    const begun = await this.#begin(restore, 1 + this.#anyRequest());
    await begun[0].interrupt();
    if (this.#chance(0.3)) await this.#finish(await this.#begin(this.#anyRestore()));
    await this.#finish(begun);
    await this.#check();
    if (this.#chance(0.4) || !(await site.restoring()).includes(restore.into)) return;
    if (this.#chance(0.7)) await this.#abandon(restore.into);
    await this.#finish(await this.#begin(restore));
  }

  async #race(): Promise<void> {
    const one = this.#chance(0.5) ? this.#anyRestore() : this.#restoreOf("replace", this.#name, "", "");
    const other = this.#chance(0.3) ? this.#anyRestore() : this.#anyRollback(one.into);
    const first = await this.#begin(one, this.#anyRequest());
    await this.#check(true);
    const second = await this.#begin(other, this.#anyRequest());
    for (const each of this.#chance(0.7) ? [first, second] : [second, first]) {
      await this.#check(true);
      await this.#finish(each);
    }
  }

  async #drop(name: string): Promise<void> {
    await this.#must(`keyspace drop ${name} --yes`);
    await expect.poll(() => site.restoring(), POLLING).not.toContain(name);
    this.#settle(name, NOTHING);
  }

  /** Gives a restore up. Then life goes on, so that its command would choose another backup. */
  async #abandon(name: string): Promise<void> {
    const exists = (await site.must("keyspace list")).split(/\s+/).includes(name);
    if (exists && this.#chance(0.5)) {
      await this.#drop(name);
      if (name === this.#name) await this.#create();
    } else {
      await this.#must(`keyspace reopen ${name}`);
      await expect.poll(async () => areEqual(await this.#readAll(name)), POLLING).toBe(true);
      this.#settle(name, await this.#read(name, 0));
    }
    if (this.#isSettled) await this.#backUp();
  }
}

test.each(
  seeds(extent({ gate: 1, soak: 5 })).flatMap((seed) => PROTOCOLS.map((each) => [each, seed] as const)),
)(
  "open keys of a %s keyspace equal the model, whatever an operator does (seed %i)",
  async (replication, seed) => {
    expect(await new Operator(replication, seed).work()).toBeGreaterThan(1);
  },
);
