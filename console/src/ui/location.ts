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

function subscribe(changed: () => void): () => void {
  addEventListener("hashchange", changed);
  return () => removeEventListener("hashchange", changed);
}

export function usePlace(): Place {
  const hash = useSyncExternalStore(subscribe, () => location.hash);
  return useMemo(() => {
    const [, path = "", query] = /^#?\/?([^?]*)(.*)$/s.exec(hash)!;
    return { path: path === "" ? [] : path.split("/").map(decode), query: new URLSearchParams(query) };
  }, [hash]);
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    // Typed by hand, with a percent sign that stands for itself.
    return part;
  }
}
