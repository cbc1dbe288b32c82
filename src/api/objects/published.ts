/** What servers and gateways publish of themselves in the hash `SIGNATURES_KEY`. */
import { textOf } from "./messages.ts";
import type { Shape } from "./shape.ts";

export const RENEW_MS = 60_000;
/** For so long after its last program has gone, a release is expected back. */
export const GRACE_MS = 600_000;

/** An entry, with the cluster's times at which it was first and last published. */
export interface Published {
  readonly entry: string;
  readonly first: number;
  readonly last: number;
  /** Has no space, and is empty for most kinds of entries. */
  readonly content: string;
}

/**
 * A value is `FIRST LAST  CONTENT`, or only `FIRST` for a new entry. The third word is not read, and is written empty.
 * Programs of 1.4.0 stop pruning if they find a value with only two.
 */
export function publishedOf([entry, value]: readonly [Uint8Array, Uint8Array]): Published {
  const [first = "", last = first, , content = ""] = textOf(value).split(" ");
  return { entry: textOf(entry), first: Number(first), last: Number(last), content };
}

/** The reverse of `publishedOf`. */
export function fieldOf({ entry, first, last, content }: Published): readonly [string, string] {
  return [
    entry,
    last === first && content === "" ? String(first) : `${first} ${last} ${content && ` ${content}`}`,
  ];
}

export const isRecent = ({ last }: Published, now: number): boolean => now - last < GRACE_MS;

/** Whether a program that publishes it is likely to be up. */
export const isRunning = ({ last }: Published, now: number): boolean => now - last < 1.5 * RENEW_MS;

/** Begins a server's entry, which ends with the id of its release. */
export const SERVES = "serves=";
/** Begins a gateway's entry, which ends with the release of its pages. */
export const RELEASE = "release=";
/** Begins a gateway's entry, which ends with the ids of the releases of its class and of its pages. */
export const PAGES = "pages=";

/** Begins a server's entry, which ends with its `ClassOutline` (objects/classes/outline.ts). */
export const OUTLINE = "class=";

/** What an import has to know of a served class. */
export interface ClassOutline {
  readonly version: number;
  readonly maxStateBytes: number;
  /** Null if the constructor needs the name of its object. */
  readonly tables: readonly string[] | null;
  /** Whether the class has migrations. Servers of 0.6.0 publish neither this nor the members. */
  readonly migrates?: boolean;
  /** The earliest version that its steps can migrate. Default 1. */
  readonly earliest?: number;
  readonly members?: MembersOutline | undefined;
}

interface MembersOutline {
  readonly fields: Shape;
  readonly tables: readonly TableOutline[];
  /** The methods and accessors, which a stored field of the same name would hide. */
  readonly functions: readonly string[];
}

export interface TableOutline {
  readonly name: string;
  readonly by: readonly string[];
  readonly onChange?: string | undefined;
  readonly migrates: boolean;
  readonly earliest?: number;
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
