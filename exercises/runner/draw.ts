/** Draws plans. Each has its own mix, and leaves some kinds of fault out: all at once would hide each other. */
import { SimulatedRandom } from "../../src/sim/simulated-random.ts";
import { drawExchanges } from "./exchanges.ts";
import { CLIENT, type Conditions, type Item, type Plan } from "./plan.ts";

/**
 * `long` outlasts a solution's retries, and `crowded` overflows what it bounds. In `aimed`, few random faults disturb
 * the failovers or turns.
 */
type Style = "mixed" | "aimed" | "long" | "crowded";

const LENGTHS_MS = { mixed: [100, 300, 1_000, 1_500], aimed: [1_000], long: [60_000], crowded: [5_000] };
/** Each scenario runs so often, with other random choices. */
const SCENARIO_RUNS = 8;

export function drawPlan(conditions: Conditions, seed: number): Plan {
  const draw = new Draw(conditions, seed);
  const { scenarios = 0 } = conditions;
  if (seed >= 1 && seed <= scenarios * SCENARIO_RUNS)
    return { seed, nodes: draw.nodes, items: [], scenario: (seed - 1) % scenarios };
  if (conditions.hasExchanges && seed % 5 !== 0)
    return { seed, nodes: draw.nodes, ...drawExchanges(conditions, draw.nodes, seed) };
  const items = [
    draw.requests(),
    draw.linkFaults(),
    draw.partitions(),
    draw.crashes(),
    draw.jumps(),
    draw.turns(),
    draw.failovers(),
    draw.changes(),
  ];
  return { seed, nodes: draw.nodes, items: items.flat().sort((a, b) => a.at - b.at) };
}

class Draw {
  readonly nodes: readonly number[];
  readonly #conditions: Conditions;
  readonly #random: SimulatedRandom;
  readonly #minority: number;
  readonly #style: Style;
  readonly #length: number;
  /** Races need several things to happen within a round trip, so times gather just after a few moments. */
  readonly #moments: readonly number[];
  readonly #spread: number;

  constructor(conditions: Conditions, seed: number) {
    const random = new SimulatedRandom(seed);
    this.#random = random;
    this.#conditions = conditions;
    this.nodes = Array.from({ length: random.pick(conditions.sizes) }, (_, index) => index + 1);
    this.#minority = (this.nodes.length - 1) >> 1;
    this.#style = (conditions.hasLeaders || conditions.hasTurns) && random.chance(0.55) ? "aimed" : "mixed";
    if (seed % 100 === 50) this.#style = "long";
    if (seed % 500 === 175) this.#style = "crowded";
    this.#length = random.pick(LENGTHS_MS[this.#style]);
    this.#moments = this.#repeat(this.#style === "crowded" ? [200] : [2, 4, 8, 30], () =>
      this.#upTo(this.#length * (this.#style === "long" ? random.next() ** 4 : 1)),
    );
    this.#spread = random.pick([8, 30, 100]);
  }

  requests(): Item[] {
    const random = this.#random;
    const { requests } = this.#conditions;
    if (requests === undefined) return [];
    const asked = random.chance(0.25) ? this.#some(1, 2) : this.nodes;
    const counts = { mixed: [3, 8, 24, 24], aimed: [0, 0, 8], long: [24], crowded: [requests.max] };
    return this.#repeat(counts[this.#style], (number) => ({
      kind: "request",
      at: this.#time(),
      node: random.pick(asked),
      ...requests.draw(random, number),
    }));
  }

  linkFaults(): Item[] {
    const random = this.#random;
    const ends = this.#conditions.retries ? [CLIENT, ...this.nodes] : this.nodes;
    return (["lose", "delay", "duplicate", "replay"] as const).flatMap((kind) =>
      this.#faults([0, 1, 2, 2 * this.nodes.length], (number) => {
        const links =
          number === 1
            ? { from: ends, to: ends, share: random.pick([0.2, 0.4, 0.7]) }
            : { from: this.#some(1, 2, ends), to: this.#some(1, 5, ends), share: random.pick([0.5, 1, 1]) };
        return { kind, ...this.#span(), ...links, maxDelay: random.pick([10, 40, 150, this.#length / 2]) };
      }),
    );
  }

  partitions(): Item[] {
    if (this.#minority === 0 || this.#style === "aimed") return [];
    const spans = this.#repeat([0, 0, 1, 3], () => this.#span());
    if (this.#style !== "mixed") spans.push({ at: this.#upTo(500), lasts: this.#length });
    return spans.map((span) => ({ kind: "partition", ...span, nodes: this.#some(1, this.#minority) }));
  }

  crashes(): Item[] {
    const random = this.#random;
    const kind = "crash";
    if (this.#conditions.crashes === "none") return [];
    if (this.#conditions.crashes === "stop")
      return this.#some(0, this.#minority).map((node) => {
        const at = this.#time() + random.pick([0, this.#upTo(300)]);
        return { kind, at, node, lasts: Infinity, when: random.pick(["now", "sending"]) };
      });
    const maxDown = random.pick([2, 2, 30, this.#length / 2]);
    const together = this.#faults([0, 2, 5, 10], (): Item[] => {
      const [at, when] = [this.#time(), random.pick(["now", "sending", "writing"] as const)];
      return this.#some(1, random.pick([1, 5])).map((node) => ({
        kind,
        at,
        node,
        lasts: this.#upTo(maxDown),
        when,
      }));
    });
    // Some nodes restart again and again, so that only what is on their disks counts.
    const fragile = this.#some(1, 5);
    const when = random.pick(["sending", "writing late", "writing late"] as const);
    const often = this.#repeat([0, 0, 20], (): Item => ({
      kind,
      at: this.#time(),
      node: random.pick(fragile),
      lasts: 0,
      when,
    }));
    return [...together.flat(), ...often];
  }

  jumps(): Item[] {
    const kind = "jump";
    const maxSkew = this.#random.pick([0, 100, 3_600_000]);
    const skews = this.nodes.map((node): Item => ({ kind, at: 0, node, by: 1 + this.#upTo(maxSkew) }));
    // Clocks that jump together make timers fire together, whatever timeouts a solution has chosen.
    const together = this.#faults(this.#conditions.hasLeaders ? [0, 4, 12] : [0, 0, 3], (): Item[] => {
      const [at, by] = [this.#time(), this.#random.pick([500, 5_000])];
      const unsteady = this.nodes.filter((node) => node !== this.#conditions.steadyClock);
      return this.#some(1, 3, unsteady).map((node) => ({ kind, at: at + this.#upTo(4), node, by }));
    });
    return [...(maxSkew > 0 ? skews : []), ...together.flat()];
  }

  turns(): Item[] {
    const random = this.#random;
    const { hasTurns, requests } = this.#conditions;
    if (!hasTurns || requests === undefined || this.#style !== "aimed") return [];
    const replays = random.pick([[0], [0, 2, 6], [0, 2, 6]]);
    const turns = this.#repeat([20], (number): Item => {
      const others = random.shuffle(this.nodes);
      const node = others.pop()!;
      return {
        kind: "turn",
        at: 0,
        node,
        ...requests.draw(random, 100 + number),
        without: others.slice(0, this.#minority + Number(random.chance(0.15))),
        ends: random.pick([100, 100, 12 + this.#upTo(10)]),
        restarts: random.pick([[node], this.nodes, [], [], []]),
        isPaired: random.chance(0.3),
        replays: this.#repeat(replays, () => {
          const [from, to] = random.shuffle([
            random.pick(others),
            random.pick([node, node, random.pick(others)]),
          ]);
          return { after: 6 + this.#upTo(20), from: from!, to: to! };
        }),
      };
    });
    return random.chance(0.1) ? [...turns, ...this.#returningValue()] : turns;
  }

  /** A value is replaced and then half written again, so that a majority agrees on it, but not on its version. */
  #returningValue(): Item[] {
    const [node, ...others] = this.#random.shuffle(this.nodes) as [number, ...number[]];
    const [behind, ahead] = [others.slice(0, this.#minority), others.slice(this.#minority)];
    const turn = {
      kind: "turn",
      at: 0,
      node,
      ends: 100,
      restarts: [],
      isPaired: false,
      replays: [],
    } as const;
    return [
      { ...turn, operation: "write", value: 200, without: ahead },
      { ...turn, operation: "write", value: 201, without: behind },
      { ...turn, operation: "write", value: 200, without: behind, ends: 12 + this.#upTo(10) },
      { ...turn, operation: "read", value: 0, without: ahead },
      { ...turn, operation: "read", value: 0, without: [node], node: ahead[0]! },
    ];
  }

  failovers(): Item[] {
    const random = this.#random;
    if (!this.#conditions.hasLeaders || this.#style !== "aimed") return [];
    if (this.#minority > 1 && random.chance(0.4)) return this.#returningLeader();
    return this.#repeat([4, 6, 8], () => {
      const cutOffWith = this.#some(this.#upTo(this.#minority - 1), this.#minority - 1);
      const rest = this.nodes.filter((node) => !cutOffWith.includes(node));
      return {
        kind: "failover",
        at: 0,
        after: random.pick([0, 0, 0, this.#upTo(150)]),
        requests: random.pick([0, 0, 1, 1, 3]),
        unreached: random.pick([[], [], rest, this.#some(1, this.nodes.length - 1)]),
        ends: random.pick([0, 0, this.#upTo(150), "commit", "commit"]),
        cutOffWith,
        crashes: random.pick(["none", "none", "none", "leader", "all"]),
        handsBack: false,
        replays: random.chance(0.3),
      };
    });
  }

  /**
   * One of five nodes leads again and again, and reaches only one follower. Its entries are overwritten in between,
   * so what it has learned in its last term is false in the next.
   */
  #returningLeader(): Item[] {
    const replays = this.#random.chance(0.5);
    // A term has to last some heartbeats, but less than an election timeout, and a solution chooses both.
    const ends = this.#random.pick([50, 120, 120, 300, 700]);
    const common = { kind: "failover", at: 0, after: 0, ends, cutOffWith: [], crashes: "none" } as const;
    return [7, 5, 3, 1].flatMap((requests): Item[] => [
      { ...common, requests, unreached: this.#some(4, 4), handsBack: false, replays },
      { ...common, requests: 1, unreached: [], handsBack: true, replays: false },
    ]);
  }

  changes(): Item[] {
    const random = this.#random;
    if (!this.#conditions.hasViews) return [];
    return this.#repeat([1, 3, 6, 12], () => ({
      kind: "change",
      at: this.#time(),
      node: random.pick(this.nodes),
      order: random.shuffle(this.nodes),
      lags: this.nodes.map(() => this.#upTo(random.pick([0, 0, 30, this.#length]))),
    }));
  }

  /** Draws as often as one of `counts` says. */
  #repeat<T>(counts: readonly number[], draw: (number: number) => T): T[] {
    return Array.from({ length: this.#random.pick(counts) }, (_, index) => draw(index + 1));
  }

  #faults<T>(counts: readonly number[], draw: (number: number) => T): T[] {
    return this.#repeat(this.#style === "aimed" ? [0, 0, 0, 2] : counts, draw);
  }

  #upTo(limit: number): number {
    return this.#random.integer(0, Math.floor(limit));
  }

  #some(min: number, max: number, all = this.nodes): number[] {
    return this.#random.shuffle(all).slice(0, this.#random.integer(min, Math.min(max, all.length)));
  }

  #time(): number {
    return 1 + this.#random.pick(this.#moments) + this.#upTo(this.#spread);
  }

  #span(): { at: number; lasts: number } {
    const at = this.#random.chance(0.3) ? 0 : this.#time();
    const rest = this.#length + this.#spread + 2 - at;
    return { at, lasts: this.#random.pick([rest, 1 + this.#upTo(rest), 1 + this.#upTo(rest / 5)]) };
  }
}
