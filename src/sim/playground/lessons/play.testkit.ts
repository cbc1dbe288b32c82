import { Playground } from "../playground.ts";
import type { Lesson } from "./lesson.ts";
import { LESSONS } from "./lessons.ts";
import { Tutor } from "./tutor.ts";
import type { LessonView } from "./view.ts";

export interface Visit {
  readonly playground: Playground;
  readonly tutor: Tutor;
}

export const lessonOf = (id: string): Lesson => LESSONS.find((lesson) => lesson.id === id)!;

export const open = (lesson: Lesson, seed = lesson.setup.seed): Visit => ({
  playground: new Playground({ setup: { ...lesson.setup, seed }, actions: [] }),
  tutor: new Tutor(lesson),
});

/** Presses every button, until the lesson ends or `toStep` begins. `stride`: milliseconds between two frames. */
export function play({ playground, tutor }: Visit, { toStep = Infinity, stride = 1000 } = {}): LessonView {
  for (;;) {
    const view = tutor.view(playground);
    if (view.phase === "done" || view.phase === "strayed" || view.steps.length >= toStep) return view;
    if (view.phase === "watch") tutor.advance(playground, stride);
    else for (const action of view.actions) playground.act(action);
  }
}
