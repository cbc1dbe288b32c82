/**
 * Ledgers: everything that anybody saw is a prefix of one history, in the order of real time, and every proof
 * holds. Entries are unique and know their index, so no search is needed.
 *
 * | f | input | output |
 * |---|---|---|
 * | `append` | the data of its entries; the size that it demands, or null | index and hash of the last |
 * | `include`, `extend` | an index; an earlier size | size, root, proof, entries |
 * | `verify` | | what the replica found, or null |
 * | `read` | | all entries |
 */
import {
  LedgerAudit,
  findMisfit,
  type LedgerHead,
  type RawEntry,
  verifyConsistency,
} from "../../../api/types/ledger/verify.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import type { Operation } from "../../history/event.ts";
import { partitionByKey } from "../models/arguments.ts";
import { ACCEPTED, undecided, type Verdict, worst, refusedFor } from "../verdict.ts";

export type SeenEntry = readonly [index: number, time: number, previous: string, hash: string, data: string];
type Proven = readonly [size: number, root: string, proof: readonly string[], entries: readonly SeenEntry[]];
type Append = readonly [values: readonly string[], ifSize: number | null];

/**
 * The ledger's size before and after an operation; null if the operation does not reveal it; or a description
 * of the violation.
 */
type Place = readonly [before: number, after: number] | null | string;

const raw = ([index, time, previous, hash, data]: SeenEntry): RawEntry => ({
  index,
  time,
  previous,
  hash,
  data: binaryBytes(data),
});

const wrong = (problem: string, ...evidence: Operation[]): Verdict =>
  refusedFor(`ledgers: ${problem}`, evidence);

export const checkLedgers = (history: readonly Operation[]): Verdict =>
  worst(partitionByKey(history).map(({ label, operations }) => checkLedger(label, operations)));

function checkLedger(label: string, operations: readonly Operation[]): Verdict {
  const entriesOf = ({ output }: Operation) => output as readonly SeenEntry[];
  const refusal = operations.find(({ error }) => error === "tampered");
  if (refusal !== undefined) return wrong("a replica calls its own copy damaged", refusal);
  const [read] = operations
    .filter(({ f, outcome }) => f === "read" && outcome === "ok")
    .sort((a, b) => entriesOf(b).length - entriesOf(a).length);
  if (read === undefined) return undecided(`${label} was never read`);
  const entries = entriesOf(read);
  const offered = new Set(
    operations.flatMap(({ f, outcome, input }) =>
      f === "append" && outcome !== "fail" ? (input as Append)[0] : [],
    ),
  );
  const audit = new LedgerAudit();
  const heads = [audit.head];
  for (const entry of entries) {
    const problem = offered.delete(entry[4])
      ? audit.add(raw(entry))
      : "it is there twice, or was refused, or nobody appended it";
    if (problem !== null) return wrong(`entry ${entry[0]} does not fit: ${problem}`, read);
    heads.push(audit.head);
  }
  const placed: { operation: Operation; before: number; after: number }[] = [];
  for (const operation of operations) {
    const place =
      operation.f === "append" ? placeAppend(operation, entries) : placeRead(operation, entries, heads);
    if (typeof place === "string") return wrong(place, operation);
    if (place !== null) placed.push({ operation, before: place[0], after: place[1] });
  }
  for (const { operation, before } of placed) {
    const earlier = placed.find((other) => other.operation.return < operation.call && other.after > before);
    if (earlier !== undefined)
      return wrong("a ledger was shorter than it had been", earlier.operation, operation);
  }
  return ACCEPTED;
}

function placeAppend({ input, output, outcome }: Operation, entries: readonly SeenEntry[]): Place {
  const [values, ifSize] = input as Append;
  const from = entries.findIndex((entry) => values.includes(entry[4]));
  if (from < 0) return outcome === "ok" ? "an acknowledged entry is lost" : null;
  if (values.some((value, i) => entries[from + i]?.[4] !== value)) return "an append was torn apart";
  if (from !== (ifSize ?? from)) return "an append was done at another size than it demanded";
  const [index, , , hash] = entries[from + values.length - 1]!;
  return outcome === "ok" && String(output) !== `${index},${hash}`
    ? "an append was told another index or hash"
    : [from, index + 1];
}

function placeRead(
  { f, input, output, outcome }: Operation,
  entries: readonly SeenEntry[],
  heads: readonly LedgerHead[],
): Place {
  if (outcome !== "ok") return null;
  if (f === "verify") return output as string | null;
  if (f === "read") {
    const { length } = output as readonly SeenEntry[];
    return String(output) === String(entries.slice(0, length))
      ? [length, length]
      : "two reads show different histories";
  }
  const [size, root, proof, proven] = output as Proven;
  const head = heads[size];
  if (head === undefined || head.root !== root) return "a head is no part of the final history";
  const from = input as number;
  const holds =
    f === "extend"
      ? verifyConsistency(heads[from]!, head, proof)
      : findMisfit(from, proven.map(raw), head, proof) === null;
  return holds ? [size, size] : "a proof does not hold";
}
