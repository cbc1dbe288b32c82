/** Compares a replica's runs of the calls of release 0.3.0 with the digests that its copies reported (README.md). */
import { type Entry, lastCallOf, type Report } from "../../../../api/objects/entry.ts";
import { MissingState, MissingVersion } from "../../errors.ts";
import type { Digests } from "../digests.ts";
import type { Pending } from "../pending.ts";
import type { EntryRunner } from "../runner.ts";

/** A snapshot ends what is remembered of differing reports. This bound applies while none is written. */
const MAX_DIFFERING = 64;

interface Progress {
  readonly digests: Digests;
  readonly pending: readonly Pending[];
  readonly settledCalls: number;
  readonly version: number;
}

export class OldEntries {
  /** The last call for which an old copy has reported this replica's digest. */
  confirmed = 0;
  readonly #replica: Progress;
  /** The first report of each writer that differs. */
  readonly #differing = new Map<string, Report>();

  constructor(replica: Progress) {
    this.#replica = replica;
    const { digests } = replica;
    // A writer that has differed before the forgotten calls differs at all later ones, and is not believed there.
    digests.onForget = (first) => {
      for (const [writer, report] of this.#differing)
        if (digests.firstDifference(report) === null && lastCallOf(report) >= first)
          this.#differing.delete(writer);
    };
  }

  /** The error for a pending old call that this replica has run differently. */
  obstacle(name: string): Error | null {
    if (this.#differing.size === 0) return null;
    const { settledCalls, pending, digests } = this.#replica;
    const differences = [...this.#differing.values()].flatMap(
      (report) => digests.firstDifference(report) ?? [],
    );
    // Later differences follow from the first one.
    const call = Math.min(...differences.filter((each) => each > this.confirmed));
    const isOld = call > settledCalls && pending.find(({ lastCall }) => lastCall >= call)?.entry.isOld;
    return isOld ? new MissingState(name, call) : null;
  }

  /** Whether the entry is old, and an old copy has reported this replica's digest for it. */
  confirm({ entry, lastCall }: Pending): boolean {
    return entry.isOld === true && this.confirmed >= lastCall + (entry.calls.length === 0 ? 1 : 0);
  }

  /** Called before the replica takes an old entry. */
  onEntry(entry: Entry): void {
    const { kind, version } = entry;
    const current = this.#replica.version;
    if (kind === "calls" ? version >= current : kind !== "snapshot" && version === current)
      this.#compare(entry);
  }

  onRewind(): void {
    this.confirmed = Math.min(this.confirmed, this.#replica.settledCalls);
  }

  /** Returns what restores the confirmation, once the pending calls have run again with the same result. */
  keepConfirmed(): () => void {
    const [{ confirmed }, { digests }] = [this, this.#replica];
    const digest = digests.after(confirmed);
    return () => void (digests.after(confirmed) === digest && (this.confirmed = confirmed));
  }

  #compare({ writer, report }: Entry): void {
    const [{ digests }, last] = [this.#replica, lastCallOf(report)];
    if (report.digests.length === 0 || digests.after(last) === undefined) return;
    const first = digests.firstDifference(report);
    if (first !== report.first) this.confirmed = Math.max(this.confirmed, (first ?? last + 1) - 1);
    if (first === null) this.#differing.delete(writer);
    else if (!this.#differing.has(writer)) this.#differing.set(writer, report);
    if (this.#differing.size > MAX_DIFFERING) this.#differing.delete(this.#differing.keys().next().value!);
  }
}

/** Old calls may have been acknowledged, so none is passed over for want of its code. */
export function missingCode<T extends object>(
  name: string,
  entry: Entry,
  runner: EntryRunner<T>,
): Error | null {
  if (!entry.isOld) return null;
  const definition = runner.classOf(entry.version);
  if (definition === undefined) return new MissingVersion(name, entry.version);
  const at = entry.calls.findIndex((method, index) => index % 2 === 0 && !definition.has(method));
  return at < 0 ? null : new MissingState(name, runner.calls + at / 2 + 1);
}
