/** The parts of one state, with the log of the running call. SPEC.md has the invariants. */
import type { KvorumError } from "../../core/errors.ts";
import { oldRules, withoutBufferMarks } from "./values/old-data/old-calls.ts";
import { commitOldCall } from "./parts/old-data/old-writes.ts";
import { admitsWrite, type WrittenState } from "./calls/outside-writes.ts";
import { timelessContext } from "./calls/call-context.ts";
import { refuseLaterState } from "./calls/later-state.ts";
import { ALL_KEYS, Overlap } from "./calls/overlap.ts";
import { currentScope, resumedBy, type Scope } from "./calls/scope.ts";
import { reportErasedWrite, reportOutdatedCache } from "./calls/warnings.ts";
import { Audit, wantsAudits } from "./originals/audit.ts";
import { Released } from "./originals/released.ts";
import type { Copies } from "./originals/relinking.ts";
import type { TransientLinks } from "./originals/transient.ts";
import { addsData, perform, undo } from "./parts/changes.ts";
import { Mirrors, type NativeWrites, recordMirror, resetMirror } from "./parts/mirrors.ts";
import { type Change, type Part, partOf, reachable, type Tracker } from "./parts/part.ts";
import { Pin } from "./parts/pin.ts";
import { withdrawRevision } from "./parts/revisions.ts";
import { Slots } from "./parts/slots.ts";
import { Usage } from "./parts/usage.ts";
import { Adoption } from "./patches/adoption.ts";
import { adoptAll, refuseCycles } from "./patches/call-log.ts";
import { ReferenceCounts } from "./patches/counts.ts";
import { digestOf, HEADER_BYTES, partBytes, type Patch, patchText, Reader } from "./patches/format.ts";
import { newRoot } from "./proxies/proxies.ts";
import { atOnce } from "./slices.ts";
import { stateTooLarge, utf8Length } from "./values/storable.ts";
import type { ValueClasses } from "./values/value-classes.ts";

/** What the states of one class share. */
export interface Layout extends NativeWrites {
  readonly Class: { readonly prototype: object };
  readonly classes: ValueClasses;
  readonly computed?: ReadonlyMap<unknown, unknown> | null;
  readonly maxStateBytes: number;
  readonly isReplicated: boolean;
  /** False if the option `guard` is. */
  readonly allowsAudits: boolean;
  readonly dependencies: readonly unknown[];
  readonly report: WrittenState["report"];
}

export interface Committed {
  readonly patch: string | null;
  readonly undo: () => void;
}

export type Changed = Committed & { readonly patch: string };

const UNCHANGED: Committed = { patch: null, undo: () => undefined };

/** From this length of a call's log on, a slot that is written again reuses its entry. */
const COALESCE_FROM = 32;
/** Searching all of the log would make a loop of removals quadratic. */
const RECENT_CHANGES = 64;

export class Graph implements Tracker, WrittenState {
  readonly layout: Layout;
  /** In production, null until a served state meets a typed array. */
  audit: Audit | null;
  readonly root: Part;
  /** Null for a replicated state. Whether its calls succeed must not depend on what their process has run before. */
  readonly released: Released | null;
  /** The fields that have been given initial values. */
  fields: readonly string[];
  transient: Map<unknown, unknown> | null = null;
  /** Null unless the class lists transient fields. */
  links: TransientLinks | null = null;
  aborted: Scope | null = null;
  stepping: Set<Scope> | null = null;
  overlap: Overlap | null = null;
  /** The view that is running (view-run.ts). */
  view: { readonly scope: Scope; onField(name: unknown): void } | null = null;
  /** Collects what commits change, while named views are open. */
  changed: Slots | null = null;
  /** The places from which the rows that its lists have were derived. Null once a commit has changed one. */
  listedFrom: Slots | null = null;
  /** Hears of the changes of each commit, and again if it is taken back. */
  observer: { onChanged(changes: readonly Change[]): void } | null = null;
  /** Rises at the same moments. */
  version = 0;
  /** Set while writes that were made earlier in the call are being recorded. */
  isCatchingUp = false;
  /** Whether its patches hold only the new end of a string that has grown. All their readers must know that form. */
  writesAppends = false;
  /**
   * A mirror cannot be reset, as after a transfer of its buffer. The contents are right, and have to be loaded anew.
   */
  needsReload = false;
  nextId = 1;
  digest = "0000000000000000";
  /** An upper bound of the snapshot's bytes. */
  size: number;
  #scope: Scope | null = null;
  #changes: Change[] = [];
  /** The mirrors that the running call has read. */
  #touched: Mirrors | null = null;
  /** By part and key, the last writes that no removal or insertion has followed. */
  #writes: Map<Part, Map<unknown, Change>> | null = null;
  #pins: Set<Pin> | null = null;
  /** The pin of the state after the last call that ended, which readers share. */
  #latestPin: Pin | null = null;
  /** The transient fields that the running call has emptied. */
  #emptied: Pin["emptied"] = null;
  /** The parts by their ids, from the first `applyPatch` on. */
  #index: Map<number, Part> | null = null;

  constructor(layout: Layout, fields: readonly string[]) {
    this.layout = layout;
    this.audit = layout.allowsAudits && wantsAudits() ? new Audit(layout.isReplicated, true) : null;
    this.fields = fields;
    this.root = newRoot(this, layout.Class.prototype);
    this.released = layout.isReplicated ? null : new Released(layout, this.root);
    this.size = HEADER_BYTES + bytesOfNames(fields) + partBytes(this.root);
  }

  get maxBytes(): number {
    return this.layout.maxStateBytes;
  }

  get classes(): ValueClasses {
    return this.layout.classes;
  }

  get report(): WrittenState["report"] {
    return this.layout.report;
  }

  get scope(): Scope | null {
    return this.#scope;
  }

  get isOpen(): boolean {
    return this.#scope !== null;
  }

  /** Whether the running call has written, also past a proxy. */
  get hasChanges(): boolean {
    return this.#changes.length > 0 || (this.#touched?.written().length ?? 0) > 0;
  }

  addMirror(part: Part): void {
    if (this.audit?.isThorough === true) this.audit.addMirror(part);
    else if (part.kind === "bytes" && !this.layout.isReplicated)
      (this.audit ??= new Audit(false, false)).addMirror(part);
  }

  /** The code that has stored these originals has ended, so nothing would store their changes (T9). */
  letGoOriginals(copies: Copies, scope: Scope | null): void {
    if (this.released === null) return this.audit?.addOriginals(copies);
    for (const [original, part] of copies)
      if (part !== undefined && scope?.context.holdsAsRow?.(original) !== true)
        this.released.add(original, part);
  }

  /** Runs code of the class, which must not change what has been let go. */
  watching<R>(scope: Scope, body: () => R): R {
    return this.released === null ? body() : this.released.watching(scope, body);
  }

  /** Whether the running call has just taken the part out of the state. Its references count only at the commit. */
  hasRemoved(part: Part): boolean {
    const count = (slots: readonly unknown[]): number => slots.filter((slot) => partOf(slot) === part).length;
    const recent = this.#changes.slice(-RECENT_CHANGES).filter(({ type }) => type !== "bytes");
    return (
      recent.reduce((left, { added, dropped }) => left + count(added) - count(dropped), part.references) <= 0
    );
  }

  /** Lets the code of this scope write, until `commit` or `rollBack`. */
  begin(scope: Scope): void {
    this.#scope = scope;
    this.#emptied = null;
    this.#touched = scope.generator?.mirrors ?? null;
    this.#touched?.forgetRemoved();
  }

  /** Lets these generators write until the running call ends. It compares the mirrors that they may hold. */
  share(generators: ReadonlySet<Scope>): Overlap {
    for (const { generator } of generators)
      for (const part of generator!.mirrors.reached.keys())
        if (part.references > 0 && this.usageOf(part) === undefined)
          (this.#touched ??= new Mirrors(this.layout, this.#scope!.method)).reached.set(part, new Usage());
    return (this.overlap = new Overlap(generators, this.#scope!, this.#changes));
  }

  /** Commits the changes that generators had made during a call that failed. Throws if they cannot be stored. */
  redo(overlap: Overlap): Committed {
    this.begin({ context: timelessContext(""), ended: true, state: this });
    this.overlap = overlap;
    this.isCatchingUp = true;
    try {
      for (const { change } of overlap.changes) this.record(change);
      return this.commit();
    } catch (error) {
      this.rollBack();
      throw error;
    }
  }

  onUse(part: Part, key: unknown): void {
    this.overlap?.onUse(part, key);
    if (this.#pins !== null && this.changed !== null) refuseLaterState(part, key);
  }

  allowsWrite(part: Part): boolean {
    if (this.view !== null && this.#scope === null) this.begin(this.view.scope);
    const writer = this.#writer();
    const isInCall = writer === this.#scope || this.overlap?.admits(writer) === true;
    return (isInCall && part.references > 0) || admitsWrite(this, part.references === 0);
  }

  /** The scope of the running code. A generator of this state gets its call now. */
  #writer(): Scope | undefined {
    const writer = currentScope();
    if (writer !== this.#scope && writer?.state === this) writer.generator?.beforeWrite();
    return writer;
  }

  beforeChange(part: Part): void {
    withdrawRevision(part);
    if (this.#pins === null || part.references === 0) return;
    let copy: Part | undefined;
    for (const pin of this.#pins) copy = pin.keep(part, copy);
  }

  onEmptied(name: unknown): void {
    if (!this.isOpen) return;
    (this.#emptied ??= new Set()).add(name);
    for (const pin of this.#pins ?? []) (pin.emptied ??= new Set()).add(name);
  }

  onFilled(name: unknown, pin: Pick<Pin, "isOutdated">): void {
    if (pin.isOutdated(name)) reportOutdatedCache(this.layout, name);
  }

  /** Keeps the state of the calls that have ended, until `release`. */
  pin(): Pin {
    const pin = (this.#latestPin ??= new Pin(
      this.#changes,
      this.isOpen ? this.#emptied : null,
      this.version,
    ));
    (this.#pins ??= new Set()).add(pin);
    pin.users++;
    return pin;
  }

  release(pin: Pin): void {
    pin.users--;
    // While a method awaits, the next reader would have to copy the same parts again.
    if (!this.isOpen || pin !== this.#latestPin) this.#dropIfUnused(pin);
  }

  #dropIfUnused(pin: Pin | null): void {
    if (pin?.users !== 0) return;
    if (pin === this.#latestPin) this.#latestPin = null;
    pin.drop();
    this.#pins!.delete(pin);
    if (this.#pins!.size === 0) this.#pins = null;
  }

  record(change: Change): void {
    if (this.#scope?.context.erases === true && !this.isCatchingUp && addsData(change))
      reportErasedWrite(this.layout, this.#scope.method);
    if (!this.isCatchingUp) this.overlap?.onChange(change);
    perform(change);
    if (this.#changes.length < COALESCE_FROM || !this.#coalesce(change)) this.#changes.push(change);
  }

  /** Keeps a loop that counts in a field from making a patch as long as the loop. */
  #coalesce(change: Change): boolean {
    const { type, part, added } = change;
    this.#writes ??= new Map();
    if (
      type !== "put" &&
      type !== "time" &&
      (type !== "splice" || change.count !== 1 || added.length !== 1)
    ) {
      this.#writes.delete(part);
      return false;
    }
    let writes = this.#writes.get(part);
    if (writes === undefined) this.#writes.set(part, (writes = new Map()));
    const key = type === "put" ? added[0] : change.at;
    const earlier = writes.get(key);
    if (earlier === undefined) writes.set(key, change);
    else [earlier.added, earlier.appended] = [added, null];
    return earlier !== undefined;
  }

  touch(value: unknown): void {
    const part = partOf(value);
    if (part?.isMirrored !== true || part.tracker !== this) return;
    const writer = this.#writer();
    if (writer?.hasFailed === true) this.audit?.onAborted(new Set([part]))();
    // The reader may be a callback that a generator awaits.
    if (this.#scope === null && part.kind === "bytes")
      this.stepping?.values().next().value?.generator!.beforeWrite();
    if (this.#scope === null || part.references === 0) return;
    // An aborted method that goes on must not make its writes part of the next call.
    if (writer?.hasFailed === true && writer.state === this && resumedBy() !== "callback") return;
    if (this.usageOf(part) === undefined) this.#auditOfCall?.compareMirror(part);
    (
      this.usageOf(part) ?? (this.#touched ??= new Mirrors(this.layout, this.#scope.method)).add(part)
    ).onRead();
    if (this.overlap?.admits(writer) !== true) return;
    const { reached } = writer!.generator!.mirrors;
    if (!reached.has(part)) reached.set(part, new Usage());
    // Reads of maps and sets are noted by their keys.
    if (part.kind === "date" || part.kind === "bytes") this.overlap.onUse(part, ALL_KEYS);
  }

  usageOf(part: Part): Usage | undefined {
    return this.#touched?.reached.get(part);
  }

  useTransient(name: unknown): void {
    if (this.links !== null && this.#writer()?.isReadOnly !== true) this.links.onUse(name);
  }

  /** If the contents cannot be restored, it tells the call's server, or else throws. */
  rollBack(): void {
    let isUndone = false;
    try {
      undo(this.#changes);
      isUndone = true;
      const written = this.#touched?.written() ?? [];
      written.forEach(resetMirror);
      this.overlap?.onRollBack(written);
      if (this.#scope !== null) this.released?.takeRefusal(this.#scope);
      // So that the next call is not blamed for this one's writes.
      if (this.#auditOfCall !== null) this.auditIdle();
    } catch (error) {
      if (isUndone && this.overlap === null) this.needsReload = true;
      else if (this.#scope?.context.onBroken === undefined) throw error;
      else this.#scope.context.onBroken(error);
    }
    this.#close();
  }

  /** Called before the running call is rolled back, although its method goes on. */
  onAborted(): void {
    if (this.#scope === null) return;
    this.aborted = this.#scope;
    if (this.#touched !== null) this.#scope.onLateEnd = this.audit?.onAborted(this.#touched.reached);
  }

  get #auditOfCall(): Audit | null {
    const scope = this.#scope;
    if (this.audit === null || scope === null || scope.isReadOnly === true) return null;
    return scope.isTrial === true || !this.layout.isReplicated ? this.audit : null;
  }

  /** Returns the refusal of what has been written, although nothing is to be stored. */
  auditIdle(): KvorumError | undefined {
    this.audit?.compareMirrors(null, () => this.#mirrorsOfOthers());
    this.audit?.compareOriginals();
    return this.audit?.takeRefusal(this.root);
  }

  /** Returns the refusal of what read-only code has written past its proxies. */
  auditReader(scope: Scope): KvorumError | undefined {
    return this.released?.takeRefusal(scope) ?? (this.isOpen ? undefined : this.auditIdle());
  }

  #mirrorsOfOthers(): Mirrors[] {
    return [...(this.stepping ?? [])].flatMap((scope) =>
      scope === this.#scope ? [] : scope.generator!.mirrors,
    );
  }

  /** Throws if the call has changed an original, or the audit has found another write. */
  #checkUntracked(copies?: Copies): void {
    this.#auditOfCall?.compareOriginals(copies);
    const refused = this.#auditOfCall?.takeRefusal(this.root);
    if (refused === undefined) return this.links?.check(copies);
    this.audit!.refusedMethods.add(this.#scope!.method);
    throw refused;
  }

  #lostChange(): KvorumError | undefined {
    return this.#scope === null ? undefined : this.released?.takeRefusal(this.#scope);
  }

  /** Throws if the changes cannot be stored. The caller must then roll back. */
  commit(addedFields?: readonly string[]): Committed {
    if (this.#touched !== null && oldRules() === "calls") return this.#commitOldCall(this.#touched.written());
    this.isCatchingUp = true;
    this.#auditOfCall?.compareMirrors(this.#touched, () => this.#mirrorsOfOthers());
    this.#touched?.written().forEach(recordMirror);
    if (this.#changes.length === 0) {
      this.#checkUntracked();
      const lost = this.#lostChange();
      if (lost !== undefined) throw lost;
    }
    const committed = this.#changes.length === 0 ? UNCHANGED : this.#commitChanges(addedFields);
    this.#close();
    return committed;
  }

  #commitOldCall(written: readonly Part[]): Committed {
    const commitLog = (): Committed => {
      const committed = this.#changes.length === 0 ? UNCHANGED : this.#commitChanges(undefined);
      [this.#changes, this.#writes] = [[], null];
      return committed;
    };
    return commitOldCall(this, written, commitLog, () => this.#close());
  }

  /** Throws unless the patch is the next one. */
  parsePatch(patch: string): Patch {
    const parsed = JSON.parse(patch) as Patch;
    if (parsed[0] !== this.digest) throw new Error("a patch is missing, damaged or out of order");
    return parsed;
  }

  /** Performs what another state has committed, whatever the limit here. If it throws, nothing has changed. */
  applyPatch(patch: string): Changed {
    if (this.isOpen) throw new Error("a call is running");
    const [, rows, changes, addedFields] = this.parsePatch(patch);
    const index = (this.#index ??= new Map<number, Part>());
    if (index.size === 0) reachable(this.root, (part) => index.set(part.id, part));
    try {
      const reader = new Reader(this.root, index);
      atOnce(reader.addParts(rows));
      for (const row of changes) this.record(reader.changeOf(row));
      const counts = new ReferenceCounts(
        rows.map(([id]) => index.get(id)!),
        this.#changes,
      );
      return this.#accept(patch, rows.length, counts, addedFields);
    } catch (error) {
      undo(this.#changes);
      this.#index = null;
      throw error;
    } finally {
      this.#close();
    }
  }

  /** Moves the header past a patch. */
  advance(patch: string, newParts: number, addedFields: readonly string[] | undefined): void {
    if (addedFields !== undefined) {
      const fields = this.fields.concat(addedFields);
      this.size += bytesOfNames(fields) - bytesOfNames(this.fields);
      this.fields = fields;
    }
    this.nextId += newParts;
    this.digest = digestOf(this.layout.isReplicated ? withoutBufferMarks(patch) : patch);
  }

  #close(): void {
    if (
      this.#scope?.isTrial === false &&
      this.layout.isReplicated &&
      this.audit?.refusedMethods.has(this.#scope.method)
    )
      this.auditIdle();
    this.links?.link(this.#touched?.reached.keys() ?? []);
    this.#scope = this.overlap = null;
    this.isCatchingUp = false;
    if (this.#changes.length > 0) this.#changes = [];
    this.#touched = null;
    this.#writes = null;
    this.#dropIfUnused(this.#latestPin);
    this.#latestPin = null;
  }

  #commitChanges(addedFields: readonly string[] | undefined): Committed {
    const adoption = new Adoption(this, this.nextId);
    const changes = (this.#changes = adoptAll(this.root, this.#changes, adoption));
    refuseCycles(this.root, changes, adoption);
    this.#checkUntracked(adoption.copies);
    const generator = this.#scope?.generator;
    if (generator !== undefined)
      adoption.copies?.forEach((copy, original) => generator.onAdopted(original, copy));
    const patch = patchText(this.digest, adoption.parts, changes, addedFields, this.writesAppends);
    const { size, maxBytes } = this;
    const counts = new ReferenceCounts(adoption.parts, changes);
    // A state above a limit that was lowered may still shrink.
    const excess =
      size + counts.bytes > Math.max(maxBytes, size)
        ? `The state would take ${size + counts.bytes} bytes`
        : 3 * patch.length > maxBytes && utf8Length(patch) > Math.max(maxBytes, size)
          ? `The changes of this call take ${utf8Length(patch)} bytes`
          : null;
    // A full state that could not take a new field could not be loaded, and so never shrink.
    const tooLarge =
      excess !== null && addedFields === undefined ? stateTooLarge(excess, maxBytes) : undefined;
    // After the counts, since a call may change an original whose copy it replaces.
    const refused = tooLarge ?? this.#lostChange();
    if (refused !== undefined) {
      counts.undo();
      throw refused;
    }
    const changed = this.#accept(patch, adoption.parts.length, counts, addedFields);
    // A generator may go on changing its originals.
    const copies = adoption.copies && (this.overlap?.handOver(adoption.copies) ?? adoption.copies);
    if (copies && this.#scope !== null && generator === undefined) this.letGoOriginals(copies, this.#scope);
    if (this.links === null) return changed;
    // A constructor, or an earlier step of a generator, may have reached any field.
    if (addedFields !== undefined || generator !== undefined || this.overlap !== null) this.links.useAll();
    const unlink = this.links.link(this.#touched?.reached.keys() ?? [], adoption.copies);
    return {
      patch,
      undo() {
        changed.undo();
        unlink();
      },
    };
  }

  #accept(
    patch: string,
    newParts: number,
    counts: ReferenceCounts,
    addedFields: readonly string[] | undefined,
  ): Changed {
    const { size, nextId, digest, fields } = this;
    const [changes, overlap] = [this.#changes, this.overlap];
    if (this.changed !== null) for (const change of changes) this.changed.addChange(change);
    this.#onChanged(changes);
    this.size += counts.bytes;
    this.advance(patch, newParts, addedFields);
    this.#updateIndex(counts);
    this.audit?.onChanged(counts.gained, this.nextId);
    const after = this.digest;
    return {
      patch,
      undo: () => {
        if (this.digest !== after || this.isOpen) throw new Error("Only the last call can be taken back.");
        undo(changes);
        this.#onChanged(changes);
        // The generators have been told of copies that are now gone.
        if (overlap !== null) overlap.isRolledBack = overlap.isDependent = true;
        counts.undo();
        this.#updateIndex(counts);
        this.#latestPin = null;
        this.size = size;
        this.nextId = nextId;
        this.digest = digest;
        this.fields = fields;
      },
    };
  }

  #onChanged(changes: readonly Change[]): void {
    this.version++;
    if (this.listedFrom?.overlaps(Slots.of(changes)) === true) this.listedFrom = null;
    this.observer?.onChanged(changes);
  }

  #updateIndex({ gained, lost }: ReferenceCounts): void {
    if (this.#index === null) return;
    for (const part of gained.concat(lost))
      if (part.references > 0) this.#index.set(part.id, part);
      else this.#index.delete(part.id);
  }
}

const bytesOfNames = (names: readonly string[]): number => utf8Length(JSON.stringify(names));
