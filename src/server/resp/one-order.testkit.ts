/**
 * Pipelines of several connections, and the check that one order of all their commands explains every reply.
 *
 * Each key has one writer, whose values rise, so a reply says after which write and before which one its read belongs.
 * With the order of each connection, these constraints must have no cycle.
 */
import { Failure, type Reply } from "../../core/reply.ts";
import { textOf } from "../../sim/operations/workload.ts";
import type { SimulatedCluster } from "../../sim/simulated-cluster.ts";
import { SimulatedClient } from "./simulated.testkit.ts";

const KEYS_OF_WRITER = 4;
const MAX_PIPELINE_COMMANDS = 12;

interface Command {
  readonly text: string;
  readonly keys: readonly string[];
  readonly isWrite: boolean;
  /** The commands that must come after it. */
  readonly later: Command[];
}

export interface Load {
  /** Of keys, in turn: `""` or that of a keyspace. */
  readonly prefixes: readonly string[];
  /** One connection at each. */
  readonly hosts: readonly string[];
  /** Whether commands may name several keys. */
  readonly spans: boolean;
  readonly scripts: boolean;
}

export class Pipelines {
  readonly #cluster: SimulatedCluster;
  readonly #commands: Command[] = [];
  /** By key. The value of a write is its number among all commands. */
  readonly #writes = new Map<string, number[]>();
  readonly #reads: (readonly [read: Command, key: string, value: number])[] = [];
  readonly #problems: string[] = [];
  #isEnding = false;
  #open = 0;

  constructor(cluster: SimulatedCluster, { prefixes, hosts, spans, scripts }: Load) {
    this.#cluster = cluster;
    const random = cluster.random.fork("one order");
    const below = (count: number): number => Math.floor(random.next() * count);
    const keyOf = (writer: number, nth = below(KEYS_OF_WRITER)): string =>
      `${prefixes[nth % prefixes.length]}k${writer}-${nth}`;
    for (const [self, host] of hosts.entries()) {
      const client = new SimulatedClient(cluster, cluster.host(host));
      let last: Command | undefined;
      const draw = (isWrite: boolean): Command => {
        const drawn = Array.from({ length: spans && below(5) === 0 ? 3 : 1 }, () =>
          keyOf(isWrite ? self : below(hosts.length)),
        );
        const command = this.#add([...new Set(drawn)], isWrite, scripts && below(8) === 0);
        last?.later.push(command);
        return (last = command);
      };
      const burst = (): void => {
        if (this.#isEnding) {
          this.#open--;
          client.close();
          return;
        }
        // Only reads, both kinds, or only writes.
        const writes = below(3);
        const commands = Array.from({ length: 1 + below(MAX_PIPELINE_COMMANDS) }, () =>
          draw(below(2) < writes),
        );
        client.send(
          commands.map(({ text }) => text),
          (reply, place) => {
            this.#note(commands[place]!, reply);
            if (place === commands.length - 1) cluster.scheduler.after(random.next(), burst);
          },
        );
      };
      this.#open++;
      burst();
    }
  }

  #add(keys: readonly string[], isWrite: boolean, asScript: boolean): Command {
    const value = this.#commands.length;
    const set = asScript ? `EVAL "return redis.call('set', KEYS[1], ARGV[1])" 1` : "SET";
    const pairs = keys.map((key) => `${key} ${value}`).join(" ");
    const [one, many] = isWrite ? [set, "MSET"] : ["GET", "MGET"];
    const text = `${keys.length > 1 ? many : one} ${isWrite ? pairs : keys.join(" ")}`;
    if (isWrite) for (const key of keys) this.#writes.set(key, [...(this.#writes.get(key) ?? []), value]);
    this.#commands.push({ text, keys, isWrite, later: [] });
    return this.#commands[value]!;
  }

  #note(command: Command, reply: Reply): void {
    if (reply instanceof Failure) this.#problems.push(`${command.text} did not succeed: ${reply.message}`);
    else if (!command.isWrite)
      for (const [at, value] of (Array.isArray(reply) ? (reply as readonly Reply[]) : [reply]).entries())
        this.#reads.push([command, command.keys[at]!, Number(textOf(value) ?? -1)]);
  }

  /** Lets the open pipelines end. What is wrong, in sentences. */
  finish(): readonly string[] {
    const { scheduler } = this.#cluster;
    this.#isEnding = true;
    if (!scheduler.runUntil(() => this.#open === 0, scheduler.now() + 60_000))
      return ["some requests got no answer"];
    if (this.#problems.length > 0) return this.#problems;
    for (const [read, key, value] of this.#reads) {
      const next = this.#writes.get(key)?.find((written) => written > value);
      this.#commands[value]?.later.push(read);
      if (next !== undefined) read.later.push(this.#commands[next]!);
    }
    const cycle = cycleAmong(this.#commands).map(({ text }) => text);
    return cycle.length === 0 ? [] : [`violated: order: each must precede the next: ${cycle.join("; ")}`];
  }
}

/** Empty if there is none. */
function cycleAmong(commands: readonly Command[]): readonly Command[] {
  const cleared = new Set<Command>();
  for (const first of commands) {
    const path = [first];
    while (path.length > 0) {
      const next = path.at(-1)!.later.find((command) => !cleared.has(command));
      if (next === undefined) cleared.add(path.pop()!);
      else if (path.includes(next)) return [...path.slice(path.indexOf(next)), next];
      else path.push(next);
    }
  }
  return [];
}
