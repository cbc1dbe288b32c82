/** The pages that have one object open at this gateway, and what it tells other gateways of them (SPEC.md). */
import type { ClientDriver } from "../../../client/driver.ts";
import { dropPromises, synchronous, waitAtMost } from "../../../client/user-code.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { Present } from "../../protocol/messages.ts";
import { fromWire, toWire, type Wire } from "../../protocol/values.ts";
import type { Member, PresenceOptions, Room, RoomListener } from "./contract.ts";
import type { Peers } from "./peers.ts";
import { type Entry, Roster } from "./roster.ts";
import type { Visit, Visits } from "./visits.ts";

/** A page that connects again within this time was never gone. */
const GRACE_MS = 2_000;
/** The same for a page that a drain has sent to another gateway. It nearly always ends with the page's arrival there. */
const MOVE_MS = 5_000;
/** A third gateway may hear of that arrival a little later. */
const OVERLAP_MS = 100;
/** How long a new room waits to hear who is present at other gateways, one of which may have died. */
const INTRODUCTION_MS = 500;
/** Each change goes to every page, so a larger room gathers its changes for longer. */
const PAUSE_PER_PAGE_MS = 0.2;
const MAX_PAUSE_MS = 1_000;

export type RoomItem =
  | readonly [type: "open" | "have" | "close", room: string]
  | readonly [type: "set", room: string, since: number, present: Wire]
  | readonly [type: "delete", room: string, key: string]
  | readonly [type: "event", room: string, key: string, data: Wire];

export interface RoomHost {
  readonly driver: ClientDriver;
  readonly options: PresenceOptions | null;
  readonly peers: Peers<RoomItem>;
  /** Null unless the class has a method to join or leave. */
  readonly visits: Visits | null;
  readonly rooms: Map<string, SharedRoom>;
}

interface LocalPage {
  readonly visit: Visit | null;
  readonly joined: Promise<void>;
  entry: Entry;
  isShown: boolean;
  /** Its connections that have the object open: more than one while an old one is not known to be dead. */
  members: number;
  grace: TimerHandle | null;
  isMoving: boolean;
}

/** What is shown of a visitor without `show`. An object, since pages of 1.4.0 read its `id`. */
const NOTHING = {};
const ignore = (): void => undefined;

function copyOfShown(shown: unknown): unknown {
  synchronous(shown, () => new TypeError("presence.show returned a promise, but it cannot await."));
  try {
    return fromWire(toWire(shown));
  } catch (error) {
    dropPromises(shown);
    throw error;
  }
}

export class SharedRoom implements Room {
  /** Null once the gateway has closed the room, which stays while a page may return. */
  listener: RoomListener | null = null;
  readonly #host: RoomHost;
  readonly #name: string;
  readonly #roster = new Roster();
  readonly #pages = new Map<string, LocalPage>();
  #present: readonly Present[] = [];
  #isNoticeDue = false;
  #quietUntil: Millis = 0;
  /** The gateways that have the room open, and have yet to say who is present there. */
  readonly #awaited: Set<string>;
  /** Null once they have. A page that has moved would otherwise see the others vanish and return. */
  #introduced: Promise<void> | null = null;
  #onIntroduced: () => void = ignore;

  /** `others`: the gateways that have the room open. */
  constructor(host: RoomHost, name: string, others: Iterable<string>) {
    this.#host = host;
    this.#name = name;
    this.#awaited = new Set(others);
    for (const gateway of [host.peers.address, ...this.#awaited]) this.#roster.open(gateway);
    host.peers.send(host.peers.addresses(), ["open", name]);
    const told = new Promise<void>((resolve) => (this.#onIntroduced = resolve));
    if (this.#awaited.size > 0)
      this.#introduced = waitAtMost(host.driver.clock, INTRODUCTION_MS, told).then(() => {
        this.#introduced = null;
        return this.#notify();
      });
  }

  /** Whether a page that has lost its connection may yet return, here or elsewhere. */
  get awaitsPage(): boolean {
    return [...this.#pages.values()].some(({ members }) => members === 0);
  }

  present(): readonly Present[] {
    return this.#present;
  }

  join(key: string, visitor: { readonly id: string }): Member {
    let page: LocalPage;
    try {
      page = this.#enter(key, visitor);
    } catch (error) {
      return { joined: Promise.reject(error), update: ignore, announce: ignore, emit: ignore, leave: ignore };
    }
    let hasLeft = false;
    return {
      joined: page.joined,
      update: (renewed) => {
        if (hasLeft) return;
        const { since, present } = page.entry;
        const shown = this.#shownOf(renewed);
        if (JSON.stringify(toWire(shown)) === JSON.stringify(toWire(present.visitor))) return;
        page.entry = { since, present: { ...present, visitor: shown } };
        this.#show(page);
      },
      announce: (state) => {
        if (hasLeft) return;
        page.entry = {
          since: page.entry.since,
          present: { key, visitor: page.entry.present.visitor, state },
        };
        this.#show(page);
      },
      emit: (data) => {
        if (hasLeft || !page.isShown) return;
        this.#share(["event", this.#name, key, toWire(data)]);
        this.listener?.onEvent(key, data);
      },
      leave: (mayReturn) => {
        if (hasLeft) return;
        hasLeft = true;
        if (--page.members > 0) return;
        if (!mayReturn || this.#host.options === null) return this.#remove(page);
        this.#removeAfter(page.isMoving && !this.#host.peers.isAlone ? MOVE_MS : GRACE_MS, page);
      },
    };
  }

  /** Never rejects. */
  async handOver(keys: ReadonlySet<string>): Promise<void> {
    const moving = [...this.#pages].flatMap(([key, page]) => (keys.has(key) ? page : []));
    for (const page of moving) page.isMoving = true;
    await Promise.all(moving.map(async ({ visit }) => visit?.handOver()));
  }

  close(): void {
    this.listener = null;
    this.#closeIfUnused();
  }

  /** Waits for no page to return. */
  clear(): void {
    for (const page of this.#pages.values()) this.#remove(page);
  }

  isSharedWith(peer: string): boolean {
    return this.#roster.at(peer) !== undefined;
  }

  /** Tells a peer that knows nothing of this room. */
  introduce(peer: string): void {
    const { peers } = this.#host;
    if (!this.isSharedWith(peer)) return peers.send([peer], ["open", this.#name]);
    peers.send([peer], ["have", this.#name]);
    for (const entry of this.#roster.at(peers.address)!.values()) peers.send([peer], this.#itemOf(entry));
  }

  onItem(peer: string, item: RoomItem): void {
    if (item[0] === "event") return this.listener?.onEvent(item[2], fromWire(item[3]));
    if (item[0] === "set") {
      const present = this.#presentOf(item[3]);
      this.#roster.set(peer, { since: item[2], present });
      this.#releaseIfMoved(present.key, item[2]);
    } else if (item[0] === "delete") this.#roster.delete(peer, item[2]);
    else if (item[0] === "close") this.#roster.close(peer);
    else if (item[0] === "open" || item[0] === "have") {
      const knowsOurs = item[0] === "have" && this.isSharedWith(peer);
      this.#roster.open(peer);
      if (!knowsOurs) this.introduce(peer);
    }
    // The rest of the packet is handled before those who wait go on.
    if ((item[0] === "have" || item[0] === "close") && this.#awaited.delete(peer) && this.#awaited.size === 0)
      this.#onIntroduced();
    this.#notify();
  }

  /** Throws what `show` throws, or why its result cannot travel. */
  #enter(key: string, visitor: { readonly id: string }): LocalPage {
    const { visits } = this.#host;
    const shown = this.#shownOf(visitor);
    const known = this.#pages.get(key);
    const entry = { since: Date.now(), present: { key, visitor: shown, state: known?.entry.present.state } };
    const page = known ?? this.#admit(entry, visits?.begin(this.#name, key, visitor) ?? null);
    this.#pages.set(key, page);
    page.entry = entry;
    page.members++;
    page.grace?.cancel();
    this.#show(page);
    return page;
  }

  #admit(entry: Entry, visit: Visit | null): LocalPage {
    const { key } = entry.present;
    const onJoined = (): void => {
      if (this.#host.options === null || this.#pages.get(key) !== page) return;
      // A page announces its state again only after its first view.
      const { since, present } = page.entry;
      const state = present.state === undefined ? this.#roster.latest(key)?.present.state : present.state;
      page.entry = { since, present: { ...present, state } };
      page.isShown = true;
      this.#show(page);
    };
    const joined = Promise.all([visit?.joined, this.#introduced]).then(onJoined);
    const page: LocalPage = {
      visit,
      joined,
      entry,
      isShown: false,
      members: 0,
      grace: null,
      isMoving: false,
    };
    joined.catch(() => this.#remove(page));
    return page;
  }

  #releaseIfMoved(key: string, since: number): void {
    const page = this.#pages.get(key);
    if (page?.isMoving !== true || page.members > 0 || since < page.entry.since) return;
    page.isMoving = false;
    this.#removeAfter(OVERLAP_MS, page);
  }

  #removeAfter(delay: Millis, page: LocalPage): void {
    page.grace?.cancel();
    page.grace = this.#host.driver.clock.setTimer(delay, () => this.#remove(page));
  }

  #shownOf(visitor: { readonly id: string }): unknown {
    const show = this.#host.options?.show;
    return show === undefined ? NOTHING : copyOfShown(show(visitor));
  }

  /** Another gateway may be of a build that shows what this one does not. */
  #presentOf(wire: Wire): Present {
    const present = fromWire(wire) as Present;
    return this.#host.options?.show === undefined ? { ...present, visitor: NOTHING } : present;
  }

  #show({ isShown, entry }: LocalPage): void {
    if (!isShown) return;
    this.#share(this.#itemOf(entry));
    this.#roster.set(this.#host.peers.address, entry);
    this.#notify();
  }

  #remove(page: LocalPage): void {
    const { key } = page.entry.present;
    if (this.#pages.get(key) !== page) return;
    this.#pages.delete(key);
    page.isShown = false;
    page.grace?.cancel();
    page.visit?.end();
    this.#roster.delete(this.#host.peers.address, key);
    this.#share(["delete", this.#name, key]);
    this.#notify();
    this.#closeIfUnused();
  }

  #closeIfUnused(): void {
    const { rooms, peers } = this.#host;
    if (this.listener !== null || this.#pages.size > 0) return;
    rooms.delete(this.#name);
    peers.send(peers.addresses(), ["close", this.#name]);
  }

  #itemOf({ since, present }: Entry): RoomItem {
    return ["set", this.#name, since, toWire(present)];
  }

  #share(item: RoomItem): void {
    this.#host.peers.send(this.#roster.gateways(), item);
  }

  #notify(): void {
    if (this.#isNoticeDue || this.#introduced !== null || !this.#roster.hasChanged) return;
    this.#isNoticeDue = true;
    const { driver } = this.#host;
    const tell = (): void => {
      this.#isNoticeDue = false;
      this.#present = this.#roster.list();
      this.#quietUntil =
        driver.clock.now() + Math.min(MAX_PAUSE_MS, this.#present.length * PAUSE_PER_PAGE_MS);
      this.listener?.onPresent();
    };
    const wait = this.#quietUntil - driver.clock.now();
    if (wait > 0) driver.clock.setTimer(wait, tell);
    else driver.defer(tell);
  }
}
