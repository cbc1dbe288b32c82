/** Whether a call loses an input on code that ignores it, for programs without the option `release` (SPEC.md). */
import { isRecent, type Published } from "../../../api/objects/published.ts";
import type { KvorumError } from "../../../core/errors.ts";
import type { Definition } from "../definition.ts";
import { incompatible, isNamed, type Release } from "./release.ts";
import { ignoredBy, type Input, parseSignature, type Signature, takes } from "./signature.ts";

/** Signatures that first ran closer together than this have no known order. */
const MIN_RELEASE_GAP_MS = 60_000;

/** What a program publishes: for each method, its name, a space and its signature. */
export const entriesOf = (definition: Definition): string[] =>
  Array.from(definition.signatures, ([method, { signature }]) => `${method} ${JSON.stringify(signature)}`);

function signatureIn(entries: readonly string[], method: string): Signature | null {
  return parseSignature(entries.find((entry) => entry.startsWith(`${method} [`))?.slice(method.length + 1));
}

/** Whether a program with these entries has this method or hook. */
export const hasMethod = (entries: readonly string[], method: string): boolean =>
  signatureIn(entries, method) !== null;

interface Call {
  readonly method: string;
  readonly args: string;
  readonly signature?: string | undefined;
}

/** The inputs of a call from the release `asked` that this class is sure to ignore. */
export function ignoredIn(definition: Definition, { method, args }: Call, asked: Release): readonly Input[] {
  const known = definition.signatures.get(method);
  if (known === undefined || (isNamed(asked) && isNamed(definition.release))) return [];
  return ignoredBy(known.signature, args);
}

interface Others {
  readonly all: readonly Published[];
  /** The entries of the programs that are up. */
  readonly running: readonly string[];
  readonly now: number;
}

interface Dropped {
  /** Why the call must not run on this class. */
  readonly error: KvorumError | null;
  /** Whether a server with these entries would lose nothing of the call. */
  isSafeAt(entries: readonly string[]): boolean;
}

export function droppedInputs(
  definition: Definition,
  call: Call,
  asked: Release,
  { all, running, now }: Others = { all: [], running: [], now: 0 },
): Dropped {
  if (isNamed(asked) && isNamed(definition.release)) return { error: null, isSafeAt: () => true };
  const { method, args } = call;
  const signature = parseSignature(call.signature);
  const ownEntry = `${method} ${JSON.stringify(definition.signatures.get(method)?.signature)}`;
  const ownFirst = all.find(({ entry }) => entry === ownEntry)?.first ?? -Infinity;
  const isMeant = (input: Input): boolean => {
    const takesIt = (entry: string): boolean => takes(signatureIn([entry], method), input);
    const takers = all.filter(({ entry }) => takesIt(entry));
    const isPosition = typeof input === "number";
    // A higher version may have removed the input on purpose.
    if (takes(signature, input) && (asked.version === 0 || asked.version >= definition.version)) {
      const isOnlyWritten = isPosition && (asked.version === 0 || signature![2] === "written");
      if (!isOnlyWritten || takers.length > 0) return true;
    }
    // A reset of the keyspace erases what was published.
    if (takers.length === 0) return running.some(takesIt);
    const hasRival = takers.some(
      (each) => isRecent(each, now) && each.first >= ownFirst - MIN_RELEASE_GAP_MS,
    );
    return hasRival && (isPosition || running.some(takesIt));
  };
  const lost = ignoredIn(definition, call, asked).find(isMeant);
  return {
    error: lost === undefined ? null : wouldIgnore(method, lost),
    isSafeAt(entries) {
      const theirs = signatureIn(entries, method);
      return theirs === null ? lost === undefined : !ignoredBy(theirs, args).some(isMeant);
    },
  };
}

function wouldIgnore(method: string, input: Input): KvorumError {
  const what = typeof input === "string" ? `the field ${input}` : `argument ${input + 1}`;
  return incompatible(method, `would ignore ${what}, which its caller or another release of the class uses.`);
}
