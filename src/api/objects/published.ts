/** What servers and gateways publish of themselves in the hash `SIGNATURES_KEY`. */
import { textOf } from "./messages.ts";

export const RENEW_MS = 60_000;

/** An entry, with the cluster's times at which it was first and last published. */
export interface Published {
  readonly entry: string;
  readonly first: number;
  readonly last: number;
}

export function publishedOf([entry, times]: readonly [Uint8Array, Uint8Array]): Published {
  const [first = 0, last = first] = textOf(times).split(" ").map(Number);
  return { entry: textOf(entry), first, last };
}

/** Whether a program that publishes it is likely to be up. */
export const isRunning = ({ last }: Published, now: number): boolean => now - last < 1.5 * RENEW_MS;

/** Begins a server's entry, which ends with its `ClassOutline` as JSON. */
export const OUTLINE = "class=";

/** What an import has to know of a served class. */
export interface ClassOutline {
  readonly version: number;
  readonly maxStateBytes: number;
  /** Null if the constructor needs the name of its object. */
  readonly tables: readonly string[] | null;
}

/** Begins a gateway's entry, which ends with the method that its `allow` names, if any. */
export const ALLOWS = "allow=";

/** The method by which the gateways that ran last admit visitors. If they differ, it is the newest. */
export function allowMethodIn(all: readonly Published[]): string | undefined {
  const gateways = all.filter(({ entry }) => entry.startsWith(ALLOWS)).sort((a, b) => b.first - a.first);
  const latest = Math.max(...gateways.map(({ last }) => last));
  return gateways
    .find((each) => each.entry !== ALLOWS && isRunning(each, latest))
    ?.entry.slice(ALLOWS.length);
}
