/**
 * The prefixes that a shard does not serve because other keyspaces own them (data/shard/prefixes/SPEC.md).
 * Part of the shard's meta.
 */
import { binaryString, ByteWriter, type ByteReader, CodecError } from "../../../core/bytes.ts";
import { readList } from "../../../core/encoding/fields.ts";
import type { CommandCall } from "../contract.ts";
import { failureReply } from "../failures.ts";
import { holdsWholeShard, namedKeys } from "../transactions/holds.ts";
import type { Operation } from "../log/batch.ts";
import { declaredKeysOf, PREFIX_STATES, type PrefixState } from "./scope.ts";

export const BEING_HANDED_OVER = failureReply(
  "contended",
  "Keys of the default keyspace are being handed over to another keyspace.",
);

const COLON = 0x3a;
const MAX_NAME_BYTES = 63;

/** The word before the first colon, where it is short enough to name a keyspace. */
export function prefixOf(key: Uint8Array): string | null {
  const end = Math.min(key.length, MAX_NAME_BYTES + 1);
  for (let at = 0; at < end; at++) if (key[at] === COLON) return binaryString(key.subarray(0, at));
  return null;
}

/** How a command that holds a whole shard states the prefixes that it expects to be handed over. */
export const prefixList = (names: Iterable<string>): string => [...names].sort().join(":");
/** If the keyspace's slots have moved, the next step of its layout follows this. */
export const ANY_PREFIXES = "*";

export class Prefixes {
  /** The version of the catalog that the states come from. */
  readonly version: number;
  /** By the name of the keyspace. */
  readonly states: ReadonlyMap<string, PrefixState>;
  /** A flush would miss copies of the shard's keys. */
  readonly isCopying: boolean;
  readonly #isDropped: boolean;
  /** Marks the first bytes of the names, so that most keys need no look-up. */
  readonly #initials = new Uint8Array(256);
  #encoded: Uint8Array | null = null;

  constructor(version: number, states: ReadonlyMap<string, PrefixState>) {
    this.version = version;
    this.states = states;
    this.isCopying = [...states.values()].some((state) => state !== "closed" && state !== "purging");
    this.#isDropped = [...states.values()].includes("dropped");
    for (const name of states.keys()) this.#initials[name.charCodeAt(0)] = 1;
  }

  /** Undefined: the shard serves the key. */
  stateOf(key: Uint8Array): PrefixState | undefined {
    if (this.#initials[key[0] ?? 0] === 0) return undefined;
    const name = prefixOf(key);
    return name === null ? undefined : this.states.get(name);
  }

  /** The same for a key that is a binary string. */
  stateOfId(key: string): PrefixState | undefined {
    const colon = this.#initials[key.charCodeAt(0)] === 1 ? key.indexOf(":") : -1;
    return colon < 0 ? undefined : this.states.get(key.slice(0, colon));
  }

  /** Whether the shard serves this read outside the log. */
  servesRead({ spec, args }: CommandCall): boolean {
    for (const at of spec.keys(args)) if ((this.stateOf(args[at]!) ?? "frozen") !== "frozen") return false;
    return true;
  }

  /**
   * Whether the shard accepts this logged operation. Keys that it only reads count too, as a transaction
   * would hold them.
   */
  admits(operation: Operation): boolean {
    if (operation.kind === "command") return this.#admitsCall(operation);
    if (this.#isDropped && operation.step?.type === "decide") return false;
    // An extension relies on what was checked when its transaction was prepared.
    const isChecked = operation.step?.type === "extend";
    if (!isChecked && !operation.calls.every((call) => this.#isAsExpected(call))) return false;
    const { reads, writes } = namedKeys(operation);
    const isOpen = (key: string): boolean => this.stateOfId(key) === undefined;
    return (
      reads.every(isOpen) &&
      writes.every(isOpen) &&
      operation.calls.every((call) => call.spec.task === undefined || this.#admitsCall(call))
    );
  }

  /** A node that does not know all keyspaces would leave some out, or store their keys here. */
  #isAsExpected(call: CommandCall): boolean {
    if (!holdsWholeShard(call)) return true;
    const expected = binaryString(call.args[1]!);
    if (expected.startsWith(ANY_PREFIXES)) return true;
    const isSettled = [...this.states.values()].every((state) => state === "closed");
    return isSettled && expected === prefixList(this.states.keys());
  }

  #admitsCall({ spec, args }: CommandCall): boolean {
    for (const at of spec.keys(args)) if (this.stateOf(args[at]!) !== undefined) return false;
    return spec.task === undefined || declaredKeysOf(args).every((key) => this.stateOf(key) === undefined);
  }

  encode(writer: ByteWriter): void {
    if (this.#encoded === null) {
      const own = new ByteWriter(64);
      own.varint(this.version);
      own.varint(this.states.size);
      for (const [name, state] of this.states) {
        own.binary(name);
        own.u8(PREFIX_STATES.indexOf(state));
      }
      this.#encoded = own.finish();
    }
    writer.raw(this.#encoded);
  }

  /** Throws `CodecError`. */
  static decode(reader: ByteReader): Prefixes {
    const version = reader.varint();
    const states = readList(reader, () => {
      const name = reader.binary();
      const state = PREFIX_STATES[reader.u8()];
      if (state === undefined) throw new CodecError("shard meta has a prefix in an unknown state");
      return [name, state] as const;
    });
    return new Prefixes(version, new Map(states));
  }
}
