/**
 * The route: `#lesson=ID&at=MILLISECONDS&history=…`. A fragment needs no server, and is never sent to one.
 */
import {
  type Action,
  type History,
  LIMITS,
  PlaygroundError,
  type Setup,
} from "../../../src/sim/playground/history.ts";
import { decodeHistory, encodeHistory } from "../../../src/sim/playground/link.ts";

/** Has a lesson, a history, or both. */
export interface Route {
  readonly lesson: string | null;
  readonly history: History | null;
  readonly at: number;
}

/** Null: the list of lessons. Throws a PlaygroundError. */
export function readRoute(fragment: string): Route | null {
  const parts = new URLSearchParams(fragment.slice(1));
  const at = Number(parts.get("at") ?? 0);
  if (!(at >= 0 && at <= LIMITS.duration))
    throw new PlaygroundError(`The time in this link must be from 0 to ${LIMITS.duration} milliseconds.`);
  const encoded = parts.get("history");
  const history = encoded === null ? null : decodeHistory(encoded);
  const lesson = parts.get("lesson");
  return lesson === null && history === null ? null : { lesson, history, at };
}

export const linkTo = ({ lesson, history, at }: Route): string =>
  `#${new URLSearchParams({
    ...(lesson !== null && { lesson }),
    ...(at > 0 && { at: String(at) }),
    ...(history !== null && { history: encodeHistory(history) }),
  })}`;

export const lessonLink = (lesson: string): string => linkTo({ lesson, history: null, at: 0 });

/** Without a first request the stage would be empty, because the group is quiesced. */
const FIRST_WRITE: Action = { type: "request", client: "Ada", node: "n1", command: "SET x 1" };

export const freePlayLink = (setup: Setup): string =>
  linkTo({ lesson: null, history: { setup, actions: [{ at: 0, action: FIRST_WRITE }] }, at: 0 });

/** Starts afresh even if the address is the present one. */
export function go(link: string): void {
  history.pushState(null, "", link);
  dispatchEvent(new Event("hashchange"));
}
