/** Recomputes a whole ledger here, from a file or from a cluster, and trusts neither. */
import {
  LedgerAudit,
  headText,
  isHead,
  type LedgerHead,
  sameHead,
} from "../../../api/types/ledger/verify.ts";
import { type JsonEntry, rawEntry, type Receipt, verifyReceipt } from "../../../client/ledger/receipts.ts";
import { plural } from "../../../core/text/plural.ts";
import { CliError, usage } from "../../shared/failure.ts";
import { FORMAT, type Found } from "./export-file.ts";
import type { RemoteLedger } from "./remote.ts";

/** The verdict "no", as opposed to a check that could not be made. */
export class DoesNotFit extends CliError {
  /** Null where only heads contradict each other. */
  readonly index: number | null;

  constructor(message: string, index: number | null) {
    super(message, "Keep your exports, heads and receipts as evidence: see docs/guides/ledgers.md.");
    this.index = index;
  }
}

export const misfit = (source: string, index: number, problem: string): DoesNotFit =>
  new DoesNotFit(`${source}: entry ${index} does not fit: ${problem}`, index);

/** Verifies entries against their own head, and against earlier trusted heads. */
class Check {
  readonly #audit = new LedgerAudit();
  readonly #source: string;
  readonly #size: number;
  /** The heads not reached yet, the smallest last. */
  readonly #heads: LedgerHead[];
  #confirmed = 0;

  constructor(source: string, head: LedgerHead, trusted: readonly LedgerHead[]) {
    this.#source = source;
    this.#size = head.size;
    this.#heads = [head, ...trusted].sort((a, b) => b.size - a.size);
    this.#compareHeads();
  }

  add(given: object | null, line?: number): void {
    const index = this.#audit.size;
    const problem = this.#take(given);
    if (problem !== null)
      throw misfit(line === undefined ? this.#source : `${this.#source}, line ${line}`, index, problem);
    this.#compareHeads();
  }

  end(): void {
    const [largest] = this.#heads;
    if (largest !== undefined)
      throw misfit(
        this.#source,
        this.#audit.size,
        `it is missing, though there is a head of ${plural(largest.size, "entry")}`,
      );
  }

  #take(given: object | null): string | null {
    if (given === null) return "it is not a complete JSON object";
    if (this.#audit.size === this.#size) return `the head has only ${plural(this.#size, "entry")}`;
    const entry = rawEntry(given as JsonEntry);
    return entry === null ? "its data is neither text nor base64" : this.#audit.add(entry);
  }

  #compareHeads(): void {
    const { size } = this.#audit;
    const suspects = this.#confirmed;
    while (this.#heads.at(-1)?.size === size) {
      const head = this.#heads.pop()!;
      this.#confirmed = size;
      if (sameHead(head, this.#audit.head)) continue;
      const where =
        size === 0
          ? ""
          : `: one from ${suspects} to ${size - 1} was rewritten with all hashes after it, or the head is another ledger's`;
      throw new DoesNotFit(
        `${this.#source}: its entries do not lead to the head ${headText(head)}${where}`,
        null,
      );
    }
  }
}

/** Yields each page once it is known to continue the chain. */
export async function* checkedPages(
  ledger: RemoteLedger,
  head: LedgerHead,
  trusted: readonly LedgerHead[],
): AsyncGenerator<readonly JsonEntry[], void, undefined> {
  const check = new Check(ledger.name, head, trusted);
  for await (const page of ledger.pages(head.size)) {
    for (const entry of page) check.add(entry);
    yield page;
  }
  check.end();
}

export interface CheckedFile {
  readonly head: LedgerHead;
  readonly kind: "export" | "receipt";
  /** Throws at the first that does not fit. The head is verified only once all have been taken. */
  readonly entries: AsyncGenerator<JsonEntry, void, undefined>;
}

export async function openChecked(
  name: string,
  objects: AsyncGenerator<Found, void, undefined>,
  trusted: readonly LedgerHead[],
): Promise<CheckedFile> {
  const { value: first = null, line = 1 } = (await objects.next()).value ?? {};
  if (first !== null && "proof" in first && "head" in first && isHead(first.head))
    return {
      head: first.head,
      kind: "receipt",
      entries: receiptEntry(name, first as Receipt, objects, trusted),
    };
  if (first === null || !("format" in first) || first.format !== FORMAT || !isHead(first)) {
    await objects.return();
    throw usage(
      `${name}, line ${line}: expected a receipt, or the start of an export: {"format":"${FORMAT}","size":NUMBER,"root":"64 DIGITS"}`,
      "Write one with: kvorum ledger export NAME FILE",
    );
  }
  const head = { size: first.size, root: first.root.toLowerCase() };
  return { head, kind: "export", entries: exportEntries(new Check(name, head, trusted), objects) };
}

async function* exportEntries(check: Check, objects: AsyncIterable<Found>): CheckedFile["entries"] {
  for await (const { value, line } of objects) {
    check.add(value, line);
    yield value as JsonEntry;
  }
  check.end();
}

async function* receiptEntry(
  name: string,
  receipt: Receipt,
  rest: AsyncIterable<Found>,
  trusted: readonly LedgerHead[],
): CheckedFile["entries"] {
  for await (const { line } of rest)
    throw usage(
      `${name}, line ${line}: something follows the receipt`,
      "Give each receipt a file of its own.",
    );
  for (const head of [receipt.head, ...trusted]) {
    if (head.size !== receipt.head.size)
      throw usage(
        `${name} is a receipt under a head of ${plural(receipt.head.size, "entry")}, not ${head.size}`,
        "Name the ledger too, which ties the two heads together.",
      );
    if (!verifyReceipt(receipt, head))
      throw misfit(name, receipt.index, `the receipt does not lead to the head ${headText(head)}`);
  }
  yield receipt;
}
