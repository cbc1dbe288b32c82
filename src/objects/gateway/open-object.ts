/** An object that pages of this gateway have open: its follower, its views, and who is present. */
import type { ClientDriver } from "../../client/driver.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import type { ObjectFollower } from "../classes/access.ts";
import { contained } from "../state/calls/floating.ts";
import type { VisitorIdentity } from "../views/identity.ts";
import { sharedRead } from "../views/shared-read.ts";
import { Ticker } from "../views/ticker.ts";
import { Branch, Copier, sizeOf, type Tree } from "../views/tree.ts";
import { Views } from "../views/views.ts";
import type { Exposed } from "./exposed.ts";
import { forbidden } from "./failures.ts";
import type { Presence, Room } from "./presence/contract.ts";
import type { Present } from "../protocol/messages.ts";
import { toWire } from "../protocol/values.ts";
import type { Settings } from "./settings.ts";

/** A change is pushed at once, and the next ones gather for this long, which bounds the work of a busy room. */
const PAUSE_PER_VIEWER_MS = 0.05;
const MAX_PAUSE_MS = 250;

export const NO_VIEW = new Branch("undefined", [], 0);

export interface Viewer {
  /** The view or the list of those present may have changed. */
  onChange(): void;
  /** `data` is JSON. */
  onEvent(from: string, data: string): void;
}

interface ObjectHost {
  readonly clock: ClientDriver["clock"];
  readonly settings: Settings;
  readonly report: (what: string, error: unknown) => void;
}

export class OpenObject {
  readonly viewers = new Set<Viewer>();
  /** Those whose results wait for a view, and so are told of a change without the pause. */
  readonly waiting = new Set<Viewer>();
  /** Null unless a view or `allow` needs the state. */
  readonly follower: ObjectFollower | null;
  readonly room: Room;
  readonly latestPosition = sharedRead(() => this.follower!.latestPosition());
  readonly #host: ObjectHost;
  readonly #views: Views | null;
  readonly #rights: Views | null;
  readonly #ticker: Ticker;
  readonly #entries = new WeakMap<Present, Tree>();
  #present: Tree | null = null;
  #pausedUntil: Millis = -Infinity;
  #timer: TimerHandle | null = null;

  constructor(host: ObjectHost, exposed: Exposed, presence: Presence, name: string) {
    const { access, view } = exposed;
    this.#host = host;
    this.#ticker = new Ticker(host.clock, () => {
      for (const views of [this.#views, this.#rights]) views?.onTick(host.clock.now());
      this.#announce();
    });
    this.#views = view === null ? null : new Views(name, view, host.settings.limits.viewBytes, exposed);
    this.#rights = exposed.rightsIn(name);
    this.follower = exposed.isFollowed ? access.follow(name, () => this.#onState()) : null;
    this.room = presence.room(name, {
      onPresent: () => {
        this.#present = null;
        this.#announce();
      },
      onEvent: (from, data) => {
        const text = JSON.stringify(toWire(data));
        for (const viewer of this.viewers) viewer.onEvent(from, text);
      },
    });
  }

  /** Undefined while the state is being loaded. Throws as `checkAllowed`, or what the view throws. */
  viewOf(identity: VisitorIdentity, isFirst = false): Tree | undefined {
    if (this.follower?.state === null) return undefined;
    this.checkAllowed(identity);
    return this.#views === null ? NO_VIEW : this.#compute("a view", this.#views, identity, isFirst);
  }

  /** Asks the class, if it decides. The state must be loaded. Throws a `Refusal`, or what the class's method throws. */
  checkAllowed(identity: VisitorIdentity): void {
    if (this.#rights !== null && this.#compute("allow", this.#rights, identity) !== true) throw forbidden();
  }

  #compute(what: string, views: Views, identity: VisitorIdentity, isFirst = false): Tree {
    const { state } = this.follower!;
    // Visitors may come and go for ever without a change.
    if (views.size > 2 * this.viewers.size) views.forget();
    views.copier.expire(this.#host.clock.now(), isFirst);
    try {
      return contained(what, this.#host.report, () => views[isFirst ? "anew" : "of"](state!, identity));
    } finally {
      if (views.hasReadClock) this.#ticker.next();
    }
  }

  present(): Tree {
    if (this.#present !== null) return this.#present;
    const copier = new Copier(this.#host.settings.limits.viewBytes);
    const entries = this.room.present().map((entry) => {
      if (!this.#entries.has(entry)) this.#entries.set(entry, copier.copy(entry));
      return this.#entries.get(entry)!;
    });
    const size = entries.reduce<number>((sum, entry) => sum + sizeOf(entry), 0);
    return (this.#present = new Branch("array", entries, size));
  }

  close(): void {
    this.follower?.close();
    this.room.close();
    this.#timer?.cancel();
    this.#ticker.stop();
  }

  #onState(): void {
    for (const viewer of this.waiting) viewer.onChange();
    this.waiting.clear();
    this.#announce();
  }

  #announce(): void {
    if (this.#timer !== null) return;
    const { clock } = this.#host;
    const tell = (): void => {
      this.#timer = null;
      this.#pausedUntil = clock.now() + Math.min(MAX_PAUSE_MS, this.viewers.size * PAUSE_PER_VIEWER_MS);
      for (const viewer of this.viewers) viewer.onChange();
    };
    const left = this.#pausedUntil - clock.now();
    if (left < 1) tell();
    else this.#timer = clock.setTimer(left, tell);
  }
}
