/**
 * The connection to the one node at which a client publishes and subscribes. A node orders what is published
 * at it after what it has delivered, so the client stays with its node as long as that answers.
 *
 * ```
 *           somebody waits            the transport has a link
 *   idle ─────────────────▶ opening ──────────────────────────▶ open
 *    ▲                         │                                  │
 *    └──────── pausing ◀───────┴──────── lost, or left ───────────┘
 * ```
 */
import type { ChannelLink } from "../../api/transport.ts";
import {
  type ChannelNotice,
  type ChannelRequest,
  decodeChannelNotice,
  encodeChannelRequest,
} from "../../api/wire/channel-messages.ts";
import { pauseAfter, RECONNECT } from "../../core/algorithms/backoff.ts";
import { getOrInsert } from "../../core/algorithms/maps.ts";
import { CodecError } from "../../core/bytes.ts";
import { KvorumError, mayPass } from "../../core/errors.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import type { ClientDriver } from "../driver.ts";
import { closedError } from "../errors.ts";

export type Answer = Exclude<ChannelNotice, { readonly type: "closing" }>;

/** A publisher or a subscription. */
export interface ConnectionUser {
  onOpen(): void;
  onAnswer(answer: Answer): void;
  /** `isOrderly`: the node has confirmed that it published none of the unanswered messages. */
  onLost(isOrderly: boolean): void;
  /** No node will serve this client: it is closed or refused. */
  onFailed(error: KvorumError): void;
}

/** Not a field of the driver: programs without channels do not bundle this. */
const CONNECTIONS = new WeakMap<ClientDriver, ChannelConnection>();

export function connectionOf(driver: ClientDriver): ChannelConnection {
  return getOrInsert(CONNECTIONS, driver, () => new ChannelConnection(driver));
}

export class ChannelConnection {
  readonly driver: ClientDriver;
  /** Changes with every link, so with every change of the node. */
  generation = 0;
  /** Users waiting for the link or for a reply, by request id. */
  readonly #users = new Map<number, ConnectionUser>();
  /** The nodes that have failed since one last served. */
  readonly #avoid = new Set<NodeId>();
  #node: NodeId | null = null;
  #link: ChannelLink | null = null;
  #isIdle = true;
  #timer: TimerHandle | null = null;
  #failures = 0;
  #lastId = 0;

  constructor(driver: ClientDriver) {
    this.driver = driver;
    driver.onClose(() => {
      this.#drop();
      this.#fail(closedError());
    });
  }

  get isOpen(): boolean {
    return this.#link !== null;
  }

  /**
   * Returns a new request id whose replies go to `user`. Opens a link if needed; never calls back
   * synchronously.
   */
  register(user: ConnectionUser): number {
    this.#users.set(++this.#lastId, user);
    if (this.#isIdle) this.#openAfter(0);
    return this.#lastId;
  }

  unregister(id: number): void {
    this.#users.delete(id);
  }

  /** Does nothing while there is no link. */
  send(request: ChannelRequest): void {
    this.#link?.send(encodeChannelRequest(request));
  }

  /** Fails over to another node. */
  leave(): void {
    for (const id of this.#users.keys()) this.send({ type: "unsubscribe", id });
    this.#lose(false);
  }

  #openAfter(delay: Millis): void {
    this.#isIdle = false;
    this.#timer = this.driver.clock.setTimer(delay, () => this.#open());
  }

  #open(): void {
    const { transport } = this.driver;
    const node = (this.#node = this.#choose());
    if (this.#users.size === 0) this.#isIdle = true;
    else if (transport.channels === undefined)
      this.#fail(new KvorumError("bad-request", "This client's transport does not carry channels."));
    else if (node === null) this.#lose(false);
    else {
      const { generation } = this;
      transport.channels(node, {
        onOpen: (link) => (generation === this.generation ? this.#onOpen(link) : link.close()),
        onNotice: (notice) => this.#onNotice(notice),
        onEnd: (code, detail) => {
          if (generation !== this.generation) return;
          this.#link = null;
          if (mayPass(code) || code === "throttled") this.#lose(false);
          else {
            this.#drop();
            this.#fail(new KvorumError(code, detail));
          }
        },
      });
    }
  }

  #choose(): NodeId | null {
    const { nodes, random } = this.driver;
    // Once all have failed another round begins.
    if (nodes.every((node) => this.#avoid.has(node))) this.#avoid.clear();
    const choices = nodes.filter((node) => !this.#avoid.has(node));
    return choices[Math.floor(random.next() * choices.length)] ?? null;
  }

  #onOpen(link: ChannelLink): void {
    this.#link = link;
    for (const user of this.#copyOfUsers()) user.onOpen();
  }

  #onNotice(bytes: Uint8Array): void {
    let notice: ChannelNotice;
    try {
      notice = decodeChannelNotice(bytes);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.leave();
      return;
    }
    if (notice.type === "closing") {
      this.#lose(true);
      return;
    }
    if (
      notice.type === "subscribed" ||
      (notice.type === "published" && typeof notice.outcomes[0] === "number")
    ) {
      this.#failures = 0;
      this.#avoid.clear();
    }
    this.#users.get(notice.id)?.onAnswer(notice);
  }

  #lose(isOrderly: boolean): void {
    this.#drop();
    if (this.#node !== null) this.#avoid.add(this.#node);
    this.driver.transport.refresh();
    this.#openAfter(pauseAfter(++this.#failures, RECONNECT, this.driver.random.next()));
    for (const user of this.#copyOfUsers()) user.onLost(isOrderly);
  }

  #drop(): void {
    this.generation++;
    this.#link?.close();
    this.#link = null;
    this.#timer?.cancel();
  }

  #fail(error: KvorumError): void {
    this.#isIdle = true;
    for (const user of this.#copyOfUsers()) user.onFailed(error);
  }

  /** A copy of the users, since their callbacks may register again. */
  #copyOfUsers(): ReadonlySet<ConnectionUser> {
    return new Set(this.#users.values());
  }
}
