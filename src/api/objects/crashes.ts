/** The record of the work that may end the servers of a served object (src/objects/served/crashes/SPEC.md). */
import { plural } from "../../core/text/plural.ts";
import { type Call, call } from "../types/call.ts";
import { bytesOrNull } from "../types/replies.ts";

/** A string beside the object's hash, with JSON: for each piece of work, a `Suspect`. */
export const crashesKey = (name: string): string => `crashes/{${name}}`;

export interface Suspect {
  readonly kind: "call" | "message" | "timer" | "socket" | "load";
  /** The timer starts background work. Not a `kind`, since earlier releases leave unknown kinds out. */
  readonly isWork?: true | undefined;
  /** Empty for a load, which runs the constructor and the migrations. */
  readonly method: string;
  /** How many servers in a row have ended while it ran, since it was first recorded. */
  readonly crashes: number;
  readonly isRunning: boolean;
  /** When it began to run, or else when its pause ends, in milliseconds since 1970. */
  readonly at: number;
  /** A hash of the class's source. */
  readonly code: string;
}

export type Suspects = Map<string, Suspect>;

const KINDS: readonly unknown[] = ["call", "message", "timer", "socket", "load"];

function isSuspect(entry: [string, unknown]): entry is [string, Suspect] {
  const { kind, method, crashes, isRunning, at } = (entry[1] ?? {}) as Partial<Suspect>;
  const isCounted = Number.isSafeInteger(crashes) && crashes! >= 0 && Number.isFinite(at);
  return isCounted && KINDS.includes(kind) && typeof method === "string" && typeof isRunning === "boolean";
}

/** A read of `crashesKey(name)`. What is malformed is left out, since the object works without it. */
export const suspects = (): Call<Suspects, "get"> =>
  call("get", [], (reply) => {
    const bytes = bytesOrNull(reply);
    if (bytes === null) return new Map();
    try {
      return new Map(Object.entries(JSON.parse(new TextDecoder().decode(bytes)) as object).filter(isSuspect));
    } catch {
      return new Map();
    }
  });

/** What follows the name of the work in a sentence. */
export const pauseText = (crashes: number, until: string): string =>
  `was under way at ${plural(crashes, "death")} of its server, and is paused until ${until}.`;

/** Such as "The timer convert()". */
export function workText({ kind, method, isWork }: Pick<Suspect, "kind" | "method" | "isWork">): string {
  if (isWork) return `The background work ${method}()`;
  if (kind === "load") return "The constructor or the migration";
  return `The ${kind === "socket" ? "hook" : kind} ${method}()`;
}
