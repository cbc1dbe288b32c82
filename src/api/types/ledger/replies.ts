/** Decodes the replies of ledger commands. A malformed reply yields values that `verify.ts` rejects. */
import { binaryString } from "../../../core/bytes.ts";
import type { MapReply, Reply } from "../../../core/reply.ts";
import type { LedgerHead, RawEntry } from "./verify.ts";

const items = (reply: Reply | undefined): readonly Reply[] =>
  Array.isArray(reply) ? (reply as readonly Reply[]) : [];
const bytes = (reply: Reply | undefined): Uint8Array =>
  reply instanceof Uint8Array ? reply : new Uint8Array(0);
const text = (reply: Reply | undefined): string => binaryString(bytes(reply));

/** Describes the last entry of an append. */
export interface Appended {
  readonly index: number;
  readonly hash: string;
}

export function appendedOf(reply: Reply): Appended {
  const [index, hash] = items(reply);
  return { index: Number(index), hash: text(hash) };
}

export function headOf(reply: Reply): LedgerHead {
  const [size, root] = items(reply);
  return { size: Number(size), root: text(root) };
}

export function entryOf(reply: Reply): RawEntry {
  const [index, time, previous, hash, data] = items(reply);
  return {
    index: Number(index),
    time: Number(time),
    previous: text(previous),
    hash: text(hash),
    data: bytes(data),
  };
}

export const entriesOf = (reply: Reply | undefined): RawEntry[] => items(reply).map(entryOf);

export interface Extension {
  readonly head: LedgerHead;
  /** Null: the ledger is shorter than the earlier head. */
  readonly proof: string[] | null;
}

export function extensionOf(reply: Reply): Extension {
  const proof = items(reply)[2];
  return { head: headOf(reply), proof: proof === null ? null : items(proof).map(text) };
}

export interface Inclusion {
  readonly head: LedgerHead;
  readonly proof: string[];
  readonly entries: RawEntry[];
}

export function inclusionOf(reply: Reply): Inclusion {
  const [, , proof, entries] = items(reply);
  return { head: headOf(reply), proof: items(proof).map(text), entries: entriesOf(entries) };
}

export interface CheckStep {
  readonly state: "ok" | "more" | "damaged";
  /** Where it stopped: at the end, at the entry to go on with, or at the one that does not fit. */
  readonly index: number;
  readonly size: number;
  readonly problem: string | null;
}

export function checkStepOf(reply: Reply): CheckStep {
  const [state, index, size, problem] = (reply as MapReply).pairs.map(([, value]) => value);
  return {
    state: text(state) as CheckStep["state"],
    index: Number(index),
    size: Number(size),
    problem: problem === null ? null : text(problem),
  };
}
