/**
 * Tells the browser's other tabs of a change of login, and hears of theirs (SPEC.md, PG15). They share its cookies, but
 * a page cannot read those, and its connection keeps the ones with which it began.
 */
import type { Runtime } from "./runtime.ts";

/** A visitor's id; empty for a page that is refused or has no credentials; null for a login that may be anybody's. */
type Login = string | null;
type Channel = InstanceType<typeof BroadcastChannel>;

export class Tabs {
  readonly #runtime: Runtime;
  readonly #reconnect: () => void;
  #channel: Channel | undefined;
  /** Undefined while this page waits for its gateway's verdict. */
  #own: string | undefined;
  /** What another tab has said meanwhile. */
  #heard: Login | undefined;
  /** It connects because of another tab. Telling the outcome could make them take turns without end. */
  #isFollowing = false;

  constructor(runtime: Runtime, reconnect: () => void) {
    this.#runtime = runtime;
    this.#reconnect = reconnect;
  }

  /** The application has called `reconnect`. */
  onReconnect(): void {
    this.#isFollowing = false;
    this.#heard = undefined;
    this.#tell(null);
  }

  update(own: string | undefined, listens: boolean): void {
    if (own !== undefined && own !== this.#own) {
      if (!this.#isFollowing && !this.#runtime.logins.proof()) this.#tell(own);
      this.#isFollowing = false;
    }
    this.#own = own;
    if (listens) {
      this.#open();
      this.#follow();
    } else this.#channel = this.#heard = void this.#channel?.close();
  }

  #follow(): void {
    const heard = this.#heard;
    // Tabs that load together must not abort each other's first calls.
    if (heard === undefined || (heard !== null && this.#own === undefined)) return;
    this.#heard = undefined;
    if (heard === this.#own || this.#runtime.logins.proof()) return;
    this.#isFollowing = true;
    this.#reconnect();
  }

  #tell(login: Login): void {
    // oxlint-disable-next-line unicorn/require-post-message-target-origin -- A channel has none.
    this.#open()?.postMessage(login);
  }

  #open(): Channel | undefined {
    const { url, isTab } = this.#runtime;
    if (this.#channel || !isTab) return this.#channel;
    const channel = (this.#channel = new BroadcastChannel(`kvorum ${url}`));
    channel.addEventListener("message", (event) => {
      this.#heard = (event as MessageEvent).data as Login;
      this.#follow();
    });
    // Under jsdom it is that of Node.js, and would keep the process alive.
    (channel as { unref?(): void }).unref?.();
    return channel;
  }
}
