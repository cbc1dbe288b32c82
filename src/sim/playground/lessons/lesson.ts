// The interface that a lesson's script implements.
import type { Action, Setup } from "../history.ts";
import type { Scene } from "./scene.ts";
import type { Conclusion, Figure, LessonInfo } from "./view.ts";

/**
 * Virtual milliseconds per second: to follow single messages, a whole request, a timeout, and a long wait.
 */
export const SPEED = { slow: 10, normal: 20, brisk: 100, fast: 500 } as const;

export interface Step {
  readonly text: string;
  /** The visitor's task. A step without one is only watched. */
  readonly task?: { readonly button: string; readonly actions: readonly Action[] };
  /** Whether the task still makes sense, if the visitor lets time pass first. */
  readonly possible?: () => boolean;
  /** The goal. Default: the task is done, and its requests have ended. */
  readonly until?: () => boolean;
  /**
   * The claim that the outcome makes. If it is false at the goal, the visitor has strayed from the lesson.
   */
  readonly shows?: () => boolean;
  readonly outcome: () => string;
  readonly speed?: keyof typeof SPEED;
  /** Shown from this step on. */
  readonly figure?: () => Figure;
  /** Replaces the previous step, whose random outcome did not suit the lesson. */
  readonly again?: boolean;
}

export type Script = Generator<Step, Conclusion, void>;

export interface Lesson extends LessonInfo {
  readonly setup: Setup;
  /**
   * Resumed each time a step reaches its goal, so its variables can keep what was seen then. It observes and
   * never acts.
   */
  script(scene: Scene): Script;
}
