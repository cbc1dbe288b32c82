/**
 * Plays a history against the wall clock. Publishes its state field by field, so that a frame redraws only
 * what changed.
 */
import { useSyncExternalStore } from "react";
import { type Frame, isBackground, type Judgement } from "../../../src/sim/playground/frame.ts";
import {
  type Action,
  LIMITS,
  PlaygroundError,
  type Setup,
  type TimedAction,
} from "../../../src/sim/playground/history.ts";
import { LESSONS } from "../../../src/sim/playground/lessons/lessons.ts";
import { fulfils } from "../../../src/sim/playground/lessons/tasks.ts";
import { rewind, Tutor } from "../../../src/sim/playground/lessons/tutor.ts";
import type { LessonInfo, LessonView, Mark, StepView } from "../../../src/sim/playground/lessons/view.ts";
import { Playground } from "../../../src/sim/playground/playground.ts";
import { linkTo, type Route } from "./route.ts";
import { explain, shorten } from "./words.ts";

interface Settings {
  /** Virtual milliseconds per second. Null: slow while there is something to see. */
  readonly speed: number | null;
  /** Whether to show, and step through, background traffic too. */
  readonly allTraffic: boolean;
}

interface State extends Frame {
  /** The nodes' names. */
  readonly names: readonly string[];
  readonly clients: readonly string[];
  readonly end: number;
  readonly actions: readonly TimedAction[];
  readonly judgement: Judgement;
  readonly lesson: LessonView | null;
  /** Where Undo leads; null at the start of a lesson. */
  readonly undo: Mark | null;
  readonly playing: boolean;
  readonly settings: Settings;
  readonly notice: string | null;
}

export interface PlayerProps {
  readonly player: Player;
}

export const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

const AUTO_SPEED = { messages: 12, heartbeats: 70, waiting: 250 };
/** A tab that was hidden, or a slow device, loses time instead of jumping ahead. */
const MAX_FRAME_MS = 50;
/**
 * In virtual time. Acting in the past replays from the start, so an open page should not accumulate idle
 * time.
 */
const REST_AFTER_MS = 15_000;
/** Browsers limit how often a page may change its address. */
const SAVE_AFTER_MS = 350;

/** Returns the previous list if its items are the same. */
const kept = <T>(before: readonly T[] | undefined, now: readonly T[]): readonly T[] =>
  before?.length === now.length && now.every((item, i) => item === before[i]) ? before : [...now];

export class Player {
  readonly info: LessonInfo | null;
  readonly setup: Setup;
  readonly #tutor: Tutor | null;
  readonly #listeners = new Set<() => void>();
  #playground: Playground;
  #state: State;
  #settings: Settings = { speed: null, allTraffic: false };
  #notice: string | null = null;
  #animation: number | null = null;
  #saving: number | undefined;
  #restAt = 0;
  /** The visitor has stopped the clock, so actions do not start it. */
  #isHeld = false;

  /** Throws a PlaygroundError. */
  constructor({ lesson: id, history, at }: Route) {
    const lesson = LESSONS.find((each) => each.id === id?.toLowerCase()) ?? null;
    if (id !== null && lesson === null) throw new PlaygroundError(`There is no lesson "${shorten(id, 40)}".`);
    this.info = lesson;
    this.setup = lesson === null ? history!.setup : { ...lesson.setup, seed: (history ?? lesson).setup.seed };
    this.#tutor = lesson && new Tutor(lesson);
    this.#playground = new Playground({ setup: this.setup, actions: history?.actions ?? [] });
    this.#playground.seek(at);
    if (lesson === null && at === 0 && !reducedMotion.matches) this.#start();
    this.#state = this.#read(undefined);
  }

  get state(): State {
    return this.#state;
  }

  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  play(): void {
    this.#command(() => this.#start());
  }

  stop(): void {
    this.#hold(() => undefined);
  }

  seek(time: number): void {
    this.#hold(() => this.#playground.seek(time));
  }

  step(): void {
    this.#hold(() => {
      const before = this.#lesson;
      if (!this.#playground.step(this.#settings.allTraffic))
        this.#notice = "Five seconds have passed without an event.";
      // The lesson's next task may be possible only before that event.
      const next = before?.phase === "watch" ? this.#lesson?.steps[before.steps.length] : undefined;
      if (next !== undefined) this.#playground.seek(next.start.time);
    });
  }

  stepBack(): void {
    this.#hold(() => this.#playground.stepBack(this.#settings.allTraffic));
  }

  act(...actions: readonly Action[]): void {
    this.#command(() => {
      const before = this.#lesson;
      const asked = before?.phase === "act" ? before.actions : [];
      // The lesson's version of an action has the client and the timeout that its text speaks of.
      for (const action of actions)
        this.#playground.act(
          asked.includes(action) ? action : (asked.find((each) => fulfils(action, each)) ?? action),
        );
      const { phase, steps } = this.#lesson ?? {};
      const isNextStep = phase === "watch" && steps?.length !== before?.steps.length;
      if (phase === "act" || isNextStep) this.#halt();
      else if (this.#state.playing || (!reducedMotion.matches && (phase === "watch" || !this.#isHeld)))
        this.#start();
    });
  }

  /** Jumps to the end of the lesson's present step. */
  finishStep(): void {
    this.#command(() => {
      this.#tutor?.advance(this.#playground, LIMITS.duration - this.#playground.time);
      this.#halt();
    });
  }

  /** Forgets what came after the mark. */
  rewind(mark: Mark): void {
    this.#command(() => {
      this.#halt();
      this.#playground = rewind(this.#playground.history, mark);
    });
  }

  set(settings: Partial<Settings>): void {
    this.#change(() => (this.#settings = { ...this.#settings, ...settings }));
  }

  notify(notice: string | null): void {
    this.#change(() => (this.#notice = notice));
  }

  /** Puts the history and the present moment into the address. */
  save(): void {
    const { history, time } = this.#playground;
    window.history.replaceState(null, "", linkTo({ lesson: this.info?.id ?? null, history, at: time }));
  }

  close(): void {
    this.#halt();
    clearTimeout(this.#saving);
  }

  get #lesson(): LessonView | null {
    return this.#tutor?.view(this.#playground) ?? null;
  }

  /** The start of the latest step in which something has happened. Waiting before a task is nothing to undo. */
  get #undo(): Mark | null {
    const { phase, steps = [] } = this.#lesson ?? {};
    const { time, history } = this.#playground;
    const taken = history.actions.filter(({ at }) => at <= time).length;
    const hasBegun = ({ start, outcome }: StepView): boolean =>
      start.actions < taken || (start.time < time && (outcome !== null || phase !== "act"));
    return steps.findLast(hasBegun)?.start ?? null;
  }

  get #speed(): number {
    const { settings, lesson, messages } = this.#state;
    if (settings.speed !== null) return settings.speed;
    if (lesson?.phase === "watch") return lesson.speed;
    if (messages.length === 0) return AUTO_SPEED.waiting;
    // A message on a slow link is a wait like any other.
    const isBusy = messages.some((each) => !isBackground(each) && each.arrivesAt - this.#state.time < 50);
    return isBusy ? AUTO_SPEED.messages : AUTO_SPEED.heartbeats;
  }

  #start(): void {
    this.#isHeld = false;
    this.#restAt =
      Math.max(this.#playground.time, this.#playground.history.actions.at(-1)?.at ?? 0) + REST_AFTER_MS;
    let last: number | undefined;
    const tick = (now: number): void => {
      this.#animation = requestAnimationFrame(tick);
      const elapsed = Math.min(now - (last ?? now), MAX_FRAME_MS);
      last = now;
      this.#change(() => this.#advance((elapsed * this.#speed) / 1000));
      if (this.#animation === null) this.#saveSoon();
    };
    this.#animation ??= requestAnimationFrame(tick);
  }

  #advance(by: number): void {
    const playground = this.#playground;
    if (playground.isOver)
      throw new PlaygroundError("This history has reached its limit. Go back, or start again.");
    if (this.#tutor === null) playground.advance(by);
    // Every step waits for the visitor, who has to read it first.
    else if (this.#tutor.advance(playground, by)) this.#halt();
    if (playground.time < this.#restAt || this.#lesson?.phase === "watch") return;
    this.#halt();
    this.#notice = `The clock has stopped after ${REST_AFTER_MS / 1000} seconds without an action. Press Play to go on.`;
  }

  #halt(): void {
    if (this.#animation !== null) cancelAnimationFrame(this.#animation);
    this.#animation = null;
  }

  #hold(work: () => void): void {
    this.#halt();
    this.#isHeld = true;
    this.#command(work);
  }

  #command(work: () => void): void {
    this.#notice = null;
    this.#change(work);
    this.#saveSoon();
  }

  #saveSoon(): void {
    const { hash } = location;
    clearTimeout(this.#saving);
    // The URL changes before the page gets the event.
    this.#saving = window.setTimeout(() => location.hash === hash && this.save(), SAVE_AFTER_MS);
  }

  #change(work: () => void): void {
    try {
      try {
        work();
      } finally {
        this.#state = this.#read(this.#state);
      }
    } catch (error) {
      this.#halt();
      this.#notice = explain(error);
      this.#state = { ...this.#state, playing: false, notice: this.#notice };
    }
    for (const listener of this.#listeners) listener();
  }

  #read(before: State | undefined): State {
    const { frame, end, history } = this.#playground;
    const nodes = frame.nodes.filter(({ state }) => state !== "removed");
    const messages = frame.messages.filter(
      ({ topic }) => this.#settings.allTraffic || topic !== "housekeeping",
    );
    const operations = kept(before?.operations, frame.operations);
    return {
      time: frame.time,
      silences: frame.silences,
      end,
      nodes: kept(before?.nodes, nodes),
      names: kept(
        before?.names,
        nodes.map(({ name }) => name),
      ),
      clients: kept(before?.clients, [...new Set(operations.map(({ client }) => client))]),
      links: kept(before?.links, frame.links),
      intercepts: kept(before?.intercepts, frame.intercepts),
      messages: kept(before?.messages, messages),
      narration: kept(before?.narration, frame.narration),
      actions: kept(before?.actions, history.actions),
      operations,
      judgement: operations === before?.operations ? before.judgement : this.#playground.judge(),
      lesson: this.#lesson,
      undo: this.#undo,
      playing: this.#animation !== null,
      settings: this.#settings,
      notice: this.#notice,
    };
  }
}

export const usePlayer = <K extends keyof State>(player: Player, field: K): State[K] =>
  useSyncExternalStore(player.subscribe, () => player.state[field]);
