/** Bugs of the messages, timers and background work of served objects. */
import type { PlantedBug } from "../bug.ts";

export const OBJECT_MESSAGE_BUGS: readonly PlantedBug[] = [
  {
    name: "message-runs-again",
    breaks: "A message whose receipt its sender has not stored runs twice.",
    file: "messaging/inbox.ts",
    find: `return error === undefined ? { kind: "done" } : { kind: "refused", error };`,
    replace: `return error === undefined ? null : { kind: "refused", error };`,
    scenarios: ["object-messages"],
  },
  {
    name: "messages-load-out-of-order",
    breaks: "A new owner sends the waiting messages of an object in another order.",
    file: "messaging/sent.ts",
    find: `this.channels.get(keyOf(message))!.waiting.push(message);`,
    replace: `this.channels.get(keyOf(message))!.waiting.unshift(message);`,
    scenarios: ["object-messages"],
  },
  {
    name: "timer-rings-again",
    breaks: "A timer that has rung stays stored, and rings again when its object is loaded.",
    file: "timers/table.ts",
    find: `this.#records.remove("timer", timer.id);`,
    replace: `this.#records.remove("timer", timer.refused === undefined ? name : timer.id);`,
    scenarios: ["object-messages"],
  },
  {
    name: "second-run-has-another-now",
    breaks: "A method that runs again passes another time to the objects that it calls.",
    file: "owner/run.ts",
    find: `this.startedAt = kept ?? now;`,
    replace: `this.startedAt = now;`,
    scenarios: ["object-messages"],
  },
  {
    name: "work-has-no-wake",
    breaks: "Background work whose owner has died waits until somebody calls its object.",
    file: "schedule/schedule.ts",
    find: `sent.channels.size + work.all.size > 0`,
    replace: `sent.channels.size > 0`,
    scenarios: ["abandoned-work", "background-work"],
  },
  {
    name: "work-ends-in-its-own-commit",
    breaks: "The last changes of background work commit before its end, so the next owner makes them again.",
    file: "owner/commit-queue.ts",
    find: `joinsNext: this.#holds > 0,`,
    replace: `joinsNext: false,`,
    scenarios: ["crash-as-work-ends", "background-work"],
  },
  {
    name: "work-is-rolled-back",
    breaks: "A method that fails takes back what background work wrote while it awaited.",
    file: "background/runner.ts",
    find: `else if (overlap.changes.length > 0)`,
    replace: `else if (overlap.changes.length < 0)`,
    scenarios: ["background-work"],
  },
];
