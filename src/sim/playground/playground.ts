/**
 * The playground runs real nodes on the simulator's network and clock, with time travel. Seeking back shows
 * recorded frames; acting in the past replays the history to that point and discards the rest.
 */
import { getOrInsert } from "../../core/algorithms/maps.ts";
import type { MerkleTree } from "../../core/merkle/tree.ts";
import { countWhile } from "../../core/algorithms/search.ts";
import { type GroupId, groupId } from "../../core/ids.ts";
import { hashSlot, shardOfSlot } from "../../core/placement/hash-slot.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { checkHistory } from "./fields.ts";
import type { Frame, Judgement, MessageView, OperationView } from "./frame.ts";
import { type Action, type History, PlaygroundError } from "./history.ts";
import { judge } from "./judge.ts";
import { type Moment, Recording } from "./recording.ts";
import { bytesOf } from "./text.ts";
import { replicasAt } from "./world.ts";

/** How far a step looks ahead for the next event. */
const MAX_STEP_MS = 5000;

export class Playground {
  #history: History;
  #recording: Recording;
  #time: Millis = 0;
  #reached: Millis = 0;
  readonly #judgements = new WeakMap<readonly OperationView[], Judgement>();

  /** Begins at time 0. Throws `PlaygroundError`. */
  constructor(history: History) {
    checkHistory(history);
    this.#history = history;
    this.#recording = new Recording(history);
  }

  get history(): History {
    return this.#history;
  }

  /** May lie between two milliseconds, for smooth drawing; things happen only at whole ones. */
  get time(): Millis {
    return this.#time;
  }

  /** The furthest time reached, or that of the last action. */
  get end(): Millis {
    return Math.max(this.#reached, this.#history.actions.at(-1)?.at ?? 0);
  }

  /** Time has reached `LIMITS.duration` or `LIMITS.messages`. */
  get isOver(): boolean {
    return this.#recording.isFull && this.#time >= this.#recording.world.now;
  }

  get frame(): Frame {
    return { ...this.#moment.frame, time: this.#time };
  }

  get #moment(): Moment {
    const { moments } = this.#recording;
    return moments[countWhile(moments, ({ frame }) => frame.time <= this.#time) - 1]!;
  }

  seek(time: Millis): void {
    const recording = this.#recording;
    const wanted = time > 0 ? time : 0;
    recording.extendTo(wanted);
    this.#time = recording.isFull ? Math.min(wanted, recording.world.now) : wanted;
    this.#reached = Math.max(this.#reached, this.#time);
  }

  advance(by: Millis): void {
    this.seek(this.#time + by);
  }

  /** Advances to the next event. Returns false if five seconds pass without one. */
  step(background = false): boolean {
    return this.#forwardUntil(({ isNews }) => background || isNews, MAX_STEP_MS);
  }

  stepBack(background = false): boolean {
    const moment = this.#recording.moments.findLast(
      ({ frame, isNews }) => frame.time < this.#time && (background || isNews),
    );
    this.#time = moment?.frame.time ?? 0;
    return moment !== undefined;
  }

  /** Stops at the first frame that meets the condition, which may be the present one. */
  runUntil(condition: (frame: Frame) => boolean, within: Millis): boolean {
    return condition(this.frame) || this.#forwardUntil(({ frame }) => condition(frame), within);
  }

  #forwardUntil(condition: (moment: Moment) => boolean, within: Millis): boolean {
    const limit = this.#time + within;
    while (this.#time < limit && !this.isOver) {
      this.seek(Math.min(limit, Math.floor(this.#time) + 1));
      const moment = this.#moment;
      if (moment.frame.time === this.#time && condition(moment)) return true;
    }
    return false;
  }

  /** Throws `PlaygroundError` for a rejected action, leaving the history and its future unchanged. */
  act(action: Action): void {
    if (this.isOver)
      throw new PlaygroundError("This history is as long as one can be: go back, or start again.");
    const at = Math.floor(this.#time);
    const { setup, actions } = this.#history;
    const history = { setup, actions: [...actions.filter((it) => it.at <= at), { at, action }] };
    checkHistory(history);
    const recording = this.#live();
    recording.act(action);
    this.#recording = recording;
    this.#reached = this.#time;
    this.#history = history;
  }

  /** A recording whose nodes are at the present time. */
  #live(): Recording {
    if (this.#recording.world.now <= this.#time) return this.#recording;
    const recording = new Recording(this.#history);
    recording.extendTo(this.#time);
    return recording;
  }

  /** The messages sent between the two times, inclusive, with their fate as far as it is known. */
  messages(from: Millis = 0, to: Millis = this.#time): readonly MessageView[] {
    const { sent } = this.#recording.traffic;
    return sent.slice(
      countWhile(sent, ({ sentAt }) => sentAt < from),
      countWhile(sent, ({ sentAt }) => sentAt <= to),
    );
  }

  /** Checks what the clients have seen so far. */
  judge(): Judgement {
    const { operations } = this.#moment.frame;
    return getOrInsert(this.#judgements, operations, () => judge(operations, this.#history.setup));
  }

  shardOf(key: string): number {
    return shardOfSlot(hashSlot(bytesOf(key)), this.#history.setup.shards ?? 1);
  }

  groupOf(shard: number): GroupId {
    return groupId(shard + 1);
  }

  /**
   * The hash tree of a running merging replica. Trees are too large to record, so a past time costs a replay.
   */
  hashTree(node: string, shard = 0): MerkleTree | null {
    this.#recording = this.#live();
    const replica = replicasAt(this.#recording.world.host(node)).find(
      ({ group }) => group === this.groupOf(shard),
    );
    return replica?.kind === "merging" ? replica.state.summary.tree : null;
  }
}
