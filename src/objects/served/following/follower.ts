/** A read-only copy of a served object's committed state, to which the owner sends one update after another. */
import type { Answer } from "../../../api/objects/messages.ts";
import { MAX_TIMEOUT_MS } from "../../../client/calls/caller.ts";
import type { ClientDriver } from "../../../client/driver.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { ObjectFollower } from "../../classes/access.ts";
import type { Definition } from "../../classes/definition.ts";
import { ObjectState } from "../../classes/object-state.ts";
import { signatureOfVersion } from "../../classes/releases/signature.ts";
import { mayReshape } from "../../state/steps.ts";
import { EMPTY_WEIGHT } from "../capacity/heap-estimate.ts";
import { ObjectMemory, type Resident } from "../capacity/memory.ts";
import { whenHeld } from "../capacity/pool.ts";
import type { RequestSender } from "../caller/requests.ts";
import { DEFAULT_CALL_TIMEOUT_MS } from "../options.ts";
import {
  HEARTBEAT_MS,
  cursorBytes,
  markOf,
  MAX_CALLERS,
  placeOf,
  type Update,
  updateOf,
} from "../network/follow-wire.ts";

export const MAX_SILENCE_MS = HEARTBEAT_MS + 3_000;
export const RETRY_MS = 1_000;
/** Besides outages, the errors that a deploy or a lower load ends. */
const PASSING: ReadonlySet<string> = new Set(["no-server", "overloaded"]);

export const passes = (error: KvorumError): boolean => isTransient(error) || PASSING.has(error.code);

export interface Followed {
  readonly driver: ClientDriver;
  readonly requests: RequestSender;
  readonly definition: Definition;
  readonly name: string;
  readonly storedPosition: () => Promise<number>;
}

export class ServedFollower implements ObjectFollower {
  state: object | null = null;
  position = 0;
  isCurrent = false;
  error: Error | null = null;
  readonly #followed: Followed;
  readonly #onChange: () => void;
  readonly #memory: ObjectMemory;
  readonly #resident: Resident = { weight: 0, previous: null, next: null, isInUse: true, evict: () => false };
  readonly #closing = new AbortController();
  readonly #lastCalls = new RecentMap<string, number>(MAX_CALLERS, MAX_TIMEOUT_MS);
  /** As the owner has it, whose class may be older. */
  #copy: ObjectState | null = null;
  #ownersVersion = 0;
  #mark = "";
  #removeNewFields: (() => void) | undefined;
  #silence: TimerHandle | null = null;

  constructor(followed: Followed, onChange: () => void) {
    this.#followed = followed;
    this.#memory = ObjectMemory.of(followed.driver);
    this.#onChange = () => (this.#closing.signal.aborted ? undefined : onChange());
    this.#follow().catch((error: unknown) => this.#fail(error));
  }

  latestPosition(): Promise<number> {
    return this.#followed.storedPosition();
  }

  lastCallOf(origin: string): number {
    return this.#lastCalls.get(origin) ?? 0;
  }

  close(): void {
    this.#closing.abort();
    this.#memory.remove(this.#resident);
    this.#silence?.cancel();
  }

  async #follow(): Promise<void> {
    const { driver, requests, definition, name: object } = this.#followed;
    const signature = signatureOfVersion(definition.version);
    const { signal } = this.#closing;
    while (!signal.aborted) {
      if (this.#copy === null && this.#memory.isFull && !driver.closed) {
        await driver.sleep(RETRY_MS);
        continue;
      }
      const asked = this.#place;
      // A copy that has to be migrated applies its updates in slices, and so takes one at a time.
      const args = cursorBytes(asked, this.#copy?.isCurrent === true);
      this.#awaitUpdate();
      const answer = await new Promise<Answer | KvorumError>((settle) =>
        requests.send(
          {
            kind: "follow",
            object,
            method: "",
            args,
            signature,
            timeout: DEFAULT_CALL_TIMEOUT_MS,
            signal,
            madeBy: null,
            onPart: (part) => this.#onPart(part),
          },
          settle,
        ),
      );
      this.#silence?.cancel();
      if (signal.aborted) return;
      if (answer instanceof KvorumError) {
        if (driver.closed || !passes(answer)) throw answer;
        this.#onSilence();
        await driver.sleep(RETRY_MS);
        continue;
      }
      const update = updateOf(answer);
      // Otherwise an update was lost, or this one answers an earlier copy of the request.
      if ((update.from ?? asked) === this.#place)
        await (this.#copy === null ? this.#load(update) : this.#apply(update));
    }
  }

  /** The copy shares the heap with the objects of this process's servers. In a full heap, it is asked for again. */
  async #load(update: Update): Promise<void> {
    const [memory, weight] = [this.#memory, EMPTY_WEIGHT + update.snapshot.length];
    const decoding = await whenHeld((onHeld) => memory.decoding.ask(onHeld, "", weight));
    const leave = (): void => memory.decoding.giveBack(decoding);
    if (memory.isFull || this.#closing.signal.aborted) return leave();
    const load = memory.loads.ask(() => undefined);
    // The snapshot has arrived, so waiting would save nothing.
    memory.loads.hurry(load);
    memory.add(this.#resident);
    memory.touch(this.#resident, weight);
    try {
      await this.#apply(update);
    } finally {
      memory.endLoad(load);
      // Collections are reported only between turns of the event loop.
      this.#followed.driver.defer(leave);
    }
  }

  get #place(): string {
    return placeOf(this.#mark, this.position);
  }

  /** Null ends the request with this answer. */
  #onPart(answer: Answer): Uint8Array | null {
    if (this.#copy?.isCurrent !== true) return null;
    try {
      const update = updateOf(answer);
      if (update.hasMore !== true || update.from !== this.#place) return null;
      this.#awaitUpdate();
      if (update.patches.length > 0) this.state = this.#patch(this.#copy, update.patches).view;
      this.#advance(update, update.patches.length > 0);
    } catch (error) {
      this.#fail(error);
    }
    return cursorBytes(this.#place, true);
  }

  #awaitUpdate(): void {
    this.#silence?.cancel();
    this.#silence = this.#followed.driver.clock.setTimer(MAX_SILENCE_MS, () => this.#onSilence());
  }

  async #apply(update: Update): Promise<void> {
    const { snapshot, patches } = update;
    const { definition, name, driver } = this.#followed;
    const pause = (): Promise<void> => driver.sleep(1);
    const restored = async (text: string): Promise<ObjectState> => {
      const state = await ObjectState.restoreInSlices(definition, name, text, [], pause);
      this.#ownersVersion = state.version;
      return mayReshape(definition.migrations, state.version, definition.version)
        ? state
        : state.asCurrentVersion();
    };
    const hasChanged = snapshot !== "" || patches.length > 0;
    if (hasChanged) {
      const copy = this.#patch(snapshot === "" ? this.#copy! : await restored(snapshot), patches);
      // A step is any function of the whole state, so it runs again until a newer server owns the object.
      this.state = (
        copy.isCurrent || !definition.canConstruct ? copy : await copy.migratedInSlices(pause)
      ).view;
    }
    this.#advance(update, hasChanged);
  }

  #patch(copy: ObjectState, patches: readonly string[]): ObjectState {
    this.#removeNewFields?.();
    this.#copy = copy;
    for (const patch of patches) copy.applyPatch(patch);
    this.#mark = markOf({ version: this.#ownersVersion, digest: copy.digest });
    // During a deploy, views get the fields that they expect. The owner's patches apply only without them.
    this.#removeNewFields = copy.addFields()?.undo;
    return copy;
  }

  #advance({ calls, position }: Update, hasChanged: boolean): void {
    if (!hasChanged && this.isCurrent && position === this.position) return;
    this.#lastCalls.expire(this.#followed.driver.clock.now());
    for (const [origin, sequence] of calls) this.#lastCalls.set(origin, sequence);
    this.position = position;
    this.isCurrent = true;
    this.#onChange();
  }

  #fail(error: unknown): void {
    this.error = error as Error;
    this.#onSilence();
    this.close();
  }

  #onSilence(): void {
    this.isCurrent = false;
    this.#onChange();
  }
}
