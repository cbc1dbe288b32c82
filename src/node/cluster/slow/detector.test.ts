/**
 * Transcripts of one node's detector, whose peers are 2 and 3. UPDATE_TRANSCRIPTS=1 rewrites them.
 *
 *   > set log=40 stalled=200     what the following samples measure; `set` alone: a healthy node
 *   > peer 2 slow 0.5 [1 3]      the state, slowness and faster nodes that a peer reports from now on; or `silent`
 *   > run 2000                   time passes, and whatever differs from the sample before is printed
 *   > peer-up                    a link comes up
 */
import { expect, test } from "vitest";
import { nodeId } from "../../../core/ids.ts";
import { runTranscripts } from "../../../protocols/ordered/transcript.testkit.ts";
import { SlownessDetector, type Effect, type Input, type SpeedReport } from "./detector.ts";

const HEALTHY = {
  log: 1,
  scans: 1,
  writes: 1,
  idle: 0,
  lag: 0,
  busy: 0,
  stalled: 0,
  blocked: 0,
  sync: 0,
  trip: 0,
  compares: 1,
  returning: 0,
};
const TICK_MS = 250;

function describe(effect: Effect): string {
  if (effect.type === "log") return `${effect.level} "${effect.text.split(":")[0]}"`;
  if (effect.type === "tell") return `tell ${effect.to}`;
  return effect.type === "probe" ? `probe ${effect.gauge}` : effect.type;
}

class Runner {
  readonly out: string[] = [];
  readonly #detector = new SlownessDetector();
  readonly #peers = new Map<number, SpeedReport>();
  #measured = HEALTHY;
  #now = 0;
  #printed = "";

  execute([verb, ...args]: readonly string[]): void {
    if (verb === "set") {
      const pairs = args.map((arg) => arg.split("=")).map(([name, value]) => [name!, Number(value)] as const);
      expect(Object.keys(HEALTHY)).toEqual(expect.arrayContaining(pairs.map(([name]) => name)));
      this.#measured = { ...HEALTHY, ...Object.fromEntries(pairs) };
    } else if (verb === "peer") {
      const [peer, state, slowness = 0, ...to] = args;
      const faster = to.map((node) => nodeId(Number(node)));
      const report = {
        state: state as SpeedReport["state"],
        slowness: Number(slowness),
        faster,
        isBackedUp: false,
      };
      if (state === "silent") this.#peers.delete(Number(peer));
      else this.#peers.set(Number(peer), report);
    } else if (verb === "peer-up") this.out.push(`  ${this.#step({ type: "peer-up" }) || "nothing"}`);
    else if (verb === "run") for (let left = Number(args[0]); left > 0; left -= TICK_MS) this.#tick();
    else throw new Error(`no such command: ${verb}`);
  }

  #step(input: Input): string {
    return this.#detector.step(this.#now, input).map(describe).join(", ");
  }

  #tick(): void {
    this.#now += TICK_MS;
    const asked = [...this.#peers].map(([from, report]) =>
      this.#step({ type: "report", from: nodeId(from), report }),
    );
    if (!this.#detector.isWatching && !asked.includes("sample-now") && this.#now % 1000 !== 0) return;
    const { log, scans, writes, idle, lag, busy, stalled, blocked, sync, trip, compares, returning } =
      this.#measured;
    const reading = {
      log: { current: log, idleFor: idle },
      scans: { current: scans, idleFor: idle },
      writes: { current: writes, idleFor: idle },
      lag,
      busy,
      before: { stalled: 0, blocked: 0, sum: 0, squares: 0 },
      totals: { stalled, blocked, sum: sync, squares: sync ** 2 },
      compares: compares === 1,
      isBackedUp: false,
      isReturning: () => returning === 1,
      roundTripTo: () => trip,
    };
    const effects = this.#step({ type: "sample", reading });
    const { state } = this.#detector;
    const verdict =
      state.type === "slow"
        ? `slow (${state.cause}${state.disk ? `, ${state.disk.part} over its limit` : ""}), gives way to [${state.faster.join(" ")}]`
        : state.type;
    const line = effects === "" ? verdict : `${verdict}: ${effects}`;
    if (line !== this.#printed) this.out.push(`  ${this.#now} ${line}`);
    this.#printed = line;
  }
}

function runTranscript(source: string): string {
  const runner = new Runner();
  for (const line of source.split("\n").filter((each) => !each.startsWith(" "))) {
    runner.out.push(line);
    if (line.startsWith("> ")) runner.execute(line.slice(2).split(" "));
  }
  return runner.out.join("\n");
}

test.each(runTranscripts(new URL("./transcripts/", import.meta.url), runTranscript))(
  "transcript %s",
  (_, replay) => {
    const { before, now } = replay();
    expect(now).toBe(before);
  },
);
