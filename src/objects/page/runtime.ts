/** What the parts of a page's client get from outside. */
import type { Logins } from "./logins.ts";
import type { OpenSocket, PageClock, PageOptions, Timer } from "./options.ts";

/** The options, with defaults for those that several parts use. */
export interface Runtime extends PageOptions {
  readonly url: string;
  readonly secret: () => string;
  readonly logins: Logins;
  /** Whether it shares a browser's cookies with other pages. A simulated page and `app.as` do not. */
  readonly isTab: boolean;
  readonly onError: (error: unknown) => void;
  readonly socket: OpenSocket;
  readonly clock: PageClock;
  /**
   * With `refusal`, the page is outdated, and without, it was served. `subject` names the view or the method, and is
   * empty for the page as a whole.
   */
  readonly onRelease: (subject: string, refusal?: { readonly message: string }) => void;
  /** Calls `retry` after a random pause that doubles with the failures in a row. */
  readonly retryLater: (failures: number, retry: () => void) => Timer;
}

type Listen = (type: string, listener: (event: { preventDefault(): void }) => void) => void;

export const browser = globalThis as {
  readonly location?: { readonly href: string };
  readonly sessionStorage?: Record<string, string>;
  readonly addEventListener?: Listen;
  readonly removeEventListener?: Listen;
};

/** Listens to the window, if there is one. Returns the function that ends it. */
export function onWindow(...args: Parameters<Listen>): () => void {
  browser.addEventListener?.(...args);
  return () => browser.removeEventListener?.(...args);
}
