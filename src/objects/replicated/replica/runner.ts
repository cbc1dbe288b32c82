/** Changes a copy's state: by running the calls of an entry, or by taking their stored effects. */
import type { Effects, StoredChange } from "../../../api/objects/effects.ts";
import type { Entry } from "../../../api/objects/entry.ts";
import { refusalOf } from "../../classes/allow.ts";
import type { Definition } from "../../classes/definition.ts";
import { decodeValue } from "../../classes/encoding.ts";
import { type Applied, ObjectState } from "../../classes/object-state.ts";
import { ignoredIn } from "../../classes/releases/dropped-inputs.ts";
import { isEmptyJoin } from "../../classes/visit-calls.ts";
import { withOldRules } from "../../state/values/old-data/old-calls.ts";
import type { CallContext } from "../../state/calls/call-context.ts";
import { withTraps } from "../../state/determinism/guard.ts";
import { isFinal, recordOf } from "../../state/errors.ts";
import { UNDEFINED_TEXT } from "../../state/values/storable.ts";
import { type Outcome, refused } from "../errors.ts";
import { identified, Replies } from "../storage/replies.ts";
import type { Snapshot } from "../storage/store.ts";
import { type Changed, changeOf, patchOf, refusalIn, type Run, type Step, stepIn } from "./run.ts";

/** The program's class, followed by those of earlier versions. */
export type Classes<T extends object> = readonly [Definition<T>, ...Definition[]];

export interface Running {
  readonly time: number;
  /** Whether the state first gets the fields that the class has gained. */
  readonly addsFields: boolean;
  /** Whether a method that this class lacks may exist in the caller's. */
  readonly isForeign: boolean;
  /** Whether the run may come to count in the place of the caller's, which is not stored yet. */
  readonly standsIn?: boolean;
  /** As for `ObjectState.apply`. */
  readonly guard: boolean | "compare";
  /** For a repair, the effects of the original run. Calls that were refused there do not run. */
  readonly original?: Effects | undefined;
  /** The run will be taken back at once. */
  readonly isTrial?: boolean;
  contextOf(index: number, caller: CallContext["caller"], onBehalfOf: string | undefined): CallContext;
}

/** A run that the state shows. Exactly one of its methods is to be called. */
export interface OpenRun extends Run {
  /** Later runs must have been taken back before. */
  undo(): void;
  keep(): void;
}

export class EntryRunner<T extends object> {
  /** The initial state of the program's class while the object has none. */
  state: ObjectState<T>;
  /** The version of the state; 0 while the object has none. */
  version: number;
  calls: number;
  readonly replies: Replies;
  readonly #name: string;
  readonly #classes: Classes<T>;

  constructor(name: string, classes: Classes<T>, snapshot: Snapshot | null) {
    this.#name = name;
    this.#classes = classes;
    this.version = snapshot?.version ?? 0;
    this.calls = snapshot?.calls ?? 0;
    this.replies = new Replies(snapshot?.extras?.replies);
    this.state = snapshot === null ? ObjectState.create(classes[0], name) : this.#restored(snapshot.state);
  }

  /** Identifies the state, and the place in the order of calls. */
  get base(): string {
    return `${this.calls} ${this.version === 0 ? "" : this.state.digest}`;
  }

  /** A state of an earlier version is never shown, so its type does not matter. */
  classOf(version: number): Definition<T> | undefined {
    return this.#classes.find((each) => each.version === version) as Definition<T> | undefined;
  }

  /** The state, loaded anew if it needs that. Earlier runs are still taken back on the one that they have changed. */
  usableState(): ObjectState<T> {
    return this.state.graph.needsReload ? (this.state = this.#restored(this.state.snapshot())) : this.state;
  }

  /** The state as it would be after an upgrade. Throws the error of the migration. */
  migrated(to: Definition<T>): ObjectState<T> {
    return ObjectState.restore(to, this.#name, this.state.snapshot()).migrated();
  }

  /** Throws the error of a constructor or a migration, and has then changed nothing. */
  run(entry: Entry, running: Running): OpenRun {
    const { base, state, version, calls } = this;
    const undos: (() => void)[] = [];
    const reservations: (() => void)[] = [];
    const start = { change: this.#start(entry, running, undos), digest: this.state.digest };
    const steps: Step[] = [];
    const runAll = (): void => {
      for (let at = 0; 2 * at < entry.calls.length; at++)
        steps.push(this.#step(entry, at, running, undos, reservations));
    };
    withOldRules(entry.isOld ? "calls" : null, running.guard === true ? () => withTraps(runAll) : runAll);
    this.calls += steps.length;
    const keep = (): void => reservations.forEach((release) => release());
    const undo = (): void => {
      keep();
      for (const each of undos.reverse()) each();
      this.state = state;
      this.version = version;
      this.calls = calls;
    };
    return { base, start, steps, undo, keep };
  }

  /** Applies effects that have all their patches, for good. Throws `invalid-value` if one is damaged. */
  adopt({ version, calls }: Entry, effects: Effects): Run {
    const take = (change: StoredChange): Changed => {
      if (change?.[0] === "{") {
        this.version = version;
        this.state = this.#restored(change);
      } else if (change !== null) this.state.applyPatch(patchOf(change, this.state.digest));
      return { change, digest: this.state.digest };
    };
    const start = take(effects[1]);
    const steps = Array.from({ length: calls.length / 2 }, (_, at) => {
      const step = stepIn(effects, at);
      return Object.assign(step, take(step.change));
    });
    this.calls += steps.length;
    return { base: effects[0], start, steps };
  }

  #restored(text: string): ObjectState<T> {
    return ObjectState.restore(this.classOf(this.version) ?? this.#classes[0], this.#name, text);
  }

  #start({ version, isOld }: Entry, { addsFields }: Running, undos: (() => void)[]): StoredChange {
    const definition = this.classOf(version);
    if (definition === undefined) return null;
    if (version === this.version) {
      const added = addsFields ? this.state.addFields() : null;
      if (added !== null) undos.push(added.undo);
      return changeOf(added?.patch ?? null);
    }
    withOldRules(isOld ? "start" : null, () => {
      if (this.version > 0) this.state = this.migrated(definition);
      else if (isOld || definition !== this.#classes[0])
        this.state = ObjectState.create(definition, this.#name);
    });
    this.version = version;
    return this.state.snapshot();
  }

  #step(
    entry: Entry,
    at: number,
    running: Running,
    undos: (() => void)[],
    reservations: (() => void)[],
  ): Step {
    const [state, { replies }] = [this.usableState(), this];
    const method = entry.calls[2 * at]!;
    const args = entry.calls[2 * at + 1]!;
    const tag = entry.tags?.[at];
    const call = tag ? identified(tag[0], method, args) : null;
    if (call?.identity[0] === "release") return this.#unchanged(UNDEFINED_TEXT, false);
    const refusal = running.original && refusalIn(running.original, at);
    if (refusal) return this.#unchanged(refusal.outcome ?? NOT_RUN, refusal.isSkipped);
    const answer = call === null ? undefined : replies.answer(call, running.time);
    if (answer !== undefined) return this.#unchanged(answer, true);
    // A repair must run what has run before, even if an earlier message now throws.
    const isNew = running.original === undefined && !entry.isOld;
    if (isNew && call !== null && replies.isBehindRefusal(call.identity))
      return this.#unchanged(HELD_UP, true);
    if (call !== null && isEmptyJoin(method, call.identity[1], call.identity[2])) {
      reservations.push(replies.reserve(call, UNDEFINED_TEXT));
      return this.#unchanged(UNDEFINED_TEXT, false);
    }
    const has = (name: string): boolean => this.classOf(entry.version)?.has(name) === true;
    if (running.isForeign && !(has(method) && has(tag?.[2] || method))) return this.#unchanged(NOT_RUN, true);
    if (running.standsIn && !this.#understands(entry, at)) return this.#unchanged(NOT_UNDERSTOOD, true);
    const applied = this.#apply(entry, at, running);
    const mayPass = !applied.ok && isNew && call?.identity[0] === "key" && !isFinal(applied.error);
    const outcome = applied.ok ? applied.result : mayPass ? { ...applied.error, mayPass } : applied.error;
    if (call !== null) reservations.push(replies.reserve(call, outcome));
    if (!applied.ok) {
      // Only the caller has the guard, and the other copies must not take its refusal for a divergence.
      const isGuarded = running.guard === "compare" && applied.error.code === "nondeterministic";
      return this.#unchanged(outcome, isGuarded && call === null, applied.thrown);
    }
    undos.push(applied.undo);
    const change = changeOf(applied.patch);
    return { change, digest: state.digest, outcome, isSkipped: false, thrown: undefined };
  }

  /** Whether this copy's run of a call may count in the place of its writer's. */
  #understands({ version, release, calls, ignored }: Entry, at: number): boolean {
    const definition = this.classOf(version) as unknown as Definition;
    if (release !== undefined) return release === definition.release.id;
    const call = { method: calls[2 * at]!, args: calls[2 * at + 1]! };
    return ignoredIn(definition, call, { version, id: "" }).length <= (ignored?.[at] ?? 0);
  }

  #apply({ calls, tags, version }: Entry, at: number, { contextOf, guard, isTrial }: Running): Applied {
    const [identity, encoded, allow, onBehalfOf] = tags?.[at] ?? [];
    const [method, args] = [calls[2 * at]!, calls[2 * at + 1]!];
    if (allow) {
      const call = { object: this.#name, method, origin: identity![1], caller: encoded, allow };
      const refusal = refusalOf(
        this.classOf(version) as unknown as Definition,
        this.state as ObjectState,
        call,
      );
      if (refusal !== null) return refusal;
    }
    let caller: CallContext["caller"];
    try {
      if (encoded !== undefined)
        caller = decodeValue(encoded, this.classOf(version)?.classes) as typeof caller;
    } catch (thrown) {
      return { ok: false, error: recordOf(thrown), thrown };
    }
    const applied = this.state.apply(method, args, contextOf(at, caller, onBehalfOf), guard);
    if (guard !== "compare" || isTrial || !applied.ok) return applied;
    // The guard mutes the method's console.
    applied.undo();
    return this.state.apply(method, args, contextOf(at, caller, onBehalfOf), false);
  }

  #unchanged(outcome: Outcome, isSkipped: boolean, thrown?: unknown): Step {
    return { change: null, digest: this.state.digest, outcome, isSkipped, thrown };
  }
}

export const NOT_UNDERSTOOD = /* @__PURE__ */ refused(
  "contended",
  "The call was not run: its copy fell silent, and the copy that went on has another release. Make it again.",
);

const HELD_UP = /* @__PURE__ */ refused("conflict", "An earlier message was refused.");

const NOT_RUN = /* @__PURE__ */ refused(
  "contended",
  "The call was not run: its copy fell silent, and the copy that went on lacks its method. Make it again.",
);
