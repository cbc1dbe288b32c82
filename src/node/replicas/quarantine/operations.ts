/**
 * Identifies and describes operations for quarantine: by their commands, ignoring session, watched versions
 * and two-phase commit step.
 */
import type { Fingerprint } from "../../../api/quarantine.ts";
import { binaryString } from "../../../core/bytes.ts";
import { admitsArguments } from "../../../data/engine/arguments/arguments.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { callsOf, type Operation } from "../../../data/engine/log/batch.ts";
import { MAX_REQUEST_CHARACTERS } from "../../catalog/quarantine/cases.ts";
import { fingerprintOf, outlineIn, outlineOf } from "./rules/fingerprint.ts";

/**
 * Whether quarantine may refuse the operation. A shard cannot do without expiry, sessions, or the end of a
 * decided transaction.
 */
export const isRefusable = (operation: Operation): boolean =>
  callsOf(operation).some(({ spec }) => !spec.housekeeping);

/** The id of its first command. */
export const kindOf = (operation: Operation): number =>
  operation.kind === "command" ? operation.spec.id : (operation.calls[0]?.spec.id ?? 0);

/** A transaction of one command is that command. */
export const partsOf = (operation: Operation): readonly Uint8Array[] =>
  operation.kind === "command"
    ? operation.args
    : operation.calls.flatMap(({ spec: { id }, args }, at) =>
        at === 0 ? args : [Uint8Array.of(0xff, id >> 8, id), ...args],
      );

/** Decisions on log entries identify writes by this fingerprint, so it is part of the on-disk format. */
export const identify = (operation: Operation): Fingerprint =>
  fingerprintOf(kindOf(operation), partsOf(operation));

/** Looks operations up by fingerprint, and hashes only those whose outline is there. */
export class WatchList<T> {
  readonly #entries: ReadonlyMap<Fingerprint, T>;
  readonly #outlines: ReadonlySet<number>;
  readonly isEmpty: boolean;

  constructor(entries: Iterable<readonly [Fingerprint, T]> = []) {
    this.#entries = new Map(entries);
    this.#outlines = new Set([...this.#entries.keys()].map(outlineIn));
    this.isEmpty = this.#entries.size === 0;
  }

  fingerprints(): Iterable<Fingerprint> {
    return this.#entries.keys();
  }

  get(fingerprint: Fingerprint): T | undefined {
    return this.#entries.get(fingerprint);
  }

  find(operation: Operation): T | undefined {
    return this.isEmpty ? undefined : this.#lookUp(operation);
  }

  /** A separate method, so that the fast path of `find` is inlined. */
  #lookUp(operation: Operation): T | undefined {
    if (!this.#outlines.has(outlineOf(kindOf(operation), partsOf(operation)))) return undefined;
    return isRefusable(operation) ? this.#entries.get(identify(operation)) : undefined;
  }
}

const SHOWN_CALLS = 3;
const SHOWN_KEY_BYTES = 48;
const decoder = new TextDecoder();

type IsPinned = (key: Uint8Array) => boolean;

/** Commands and first keys. Every node stores this, so values and the keys of pinned keyspaces stay out. */
export function describeOperation(operation: Operation, isPinned: IsPinned = () => false): string {
  const calls = callsOf(operation);
  const more = calls.length > SHOWN_CALLS ? [`${calls.length - SHOWN_CALLS} more`] : [];
  return [...calls.slice(0, SHOWN_CALLS).map((call) => describeCall(call, isPinned)), ...more]
    .join("; ")
    .slice(0, MAX_REQUEST_CHARACTERS);
}

function describeCall({ spec, args }: CommandCall, isPinned: IsPinned): string {
  if (!admitsArguments(spec.arity, args.length)) return spec.name.toUpperCase();
  const name = (spec.name === ".script" ? binaryString(args[3]!) : spec.name).toUpperCase();
  const key = args[spec.keys(args)[0] ?? args.length];
  if (key === undefined) return name;
  if (isPinned(key)) return `${name} (a pinned key)`;
  const isCut = key.length > SHOWN_KEY_BYTES || args.length > 1;
  return `${name} ${decoder.decode(key.subarray(0, SHOWN_KEY_BYTES))}${isCut ? " …" : ""}`;
}
