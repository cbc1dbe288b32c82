/**
 * The current route: `#/page/part/part?name=value`. Kept in the hash, so that links work under any path and
 * at any node.
 */
import { useMemo, useSyncExternalStore } from "react";

export interface Place {
  /** Decoded; the first part is the page. */
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

export function href(
  path: readonly string[],
  query: Readonly<Record<string, string | undefined>> = {},
): string {
  const given = Object.entries(query).filter((pair): pair is [string, string] => pair[1] !== undefined);
  return `#/${path.map(encodeURIComponent).join("/")}${given.length === 0 ? "" : `?${new URLSearchParams(given)}`}`;
}

/** `replace`: without an entry in the history, as for a filter that is being typed. */
export function navigate(to: string, { replace = false } = {}): void {
  history[replace ? "replaceState" : "pushState"](null, "", to);
  dispatchEvent(new Event("hashchange"));
}

/** Null lets the page follow the address at once. */
type Guard = (from: Place, to: Place) => Promise<boolean> | null;

let guard: Guard = () => null;
/** The hash that the page shows. The address is ahead of it while the guard asks. */
let shown = location.hash;
const listeners = new Set<() => void>();

export function guardNavigation(given: Guard): void {
  guard = given;
}

async function follow(): Promise<void> {
  const wanted = location.hash;
  if (wanted === shown) return;
  const question = guard(placeOf(shown), placeOf(wanted));
  const agreed = question === null || (await question);
  // A later navigation has taken this one's place.
  if (location.hash !== wanted) return;
  if (!agreed) return history.pushState(null, "", shown || "#");
  shown = wanted;
  for (const listener of listeners) listener();
}

addEventListener("hashchange", () => void follow());

function subscribe(changed: () => void): () => void {
  listeners.add(changed);
  return () => listeners.delete(changed);
}

function placeOf(hash: string): Place {
  const [, path = "", query] = /^#?\/?([^?]*)(.*)$/s.exec(hash)!;
  return { path: path === "" ? [] : path.split("/").map(decode), query: new URLSearchParams(query) };
}

export function usePlace(): Place {
  const hash = useSyncExternalStore(subscribe, () => shown);
  return useMemo(() => placeOf(hash), [hash]);
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    // Typed by hand, with a percent sign that stands for itself.
    return part;
  }
}
