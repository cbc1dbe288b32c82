/** The public types of `kvorum/testing` for a simulated web page. */
import type { AppType } from "../../objects/protocol/app.ts";
import type { PageOptions } from "../../objects/page/options.ts";
import type { Page } from "../../objects/page/types.ts";

/** As for `connectPage`. Without `onError`, what a listener of the page throws fails the test. */
export interface VisitOptions extends Pick<
  PageOptions,
  "token" | "visitor" | "timeout" | "maxPending" | "onError" | "persist" | "release" | "onOutdated"
> {
  /** With `http`, each request goes to any gateway, through a proxy that cuts it after 15 s. Default: `websocket`. */
  readonly transport?: NonNullable<PageOptions["transport"]>;
  /** Such as `cookie` or `origin`. A function is asked for each connection and each request. */
  readonly headers?: Headers | (() => Headers);
}

type Headers = Readonly<Record<string, string>>;

/** Something that a gateway has sent to a page. */
export interface Delivery {
  /** `item`: of a streamed reply. `event`: a passing message. */
  readonly type: "view" | "present" | "event" | "result" | "item" | "error";
  /** Empty, like `name`, for an error that ends the connection, such as a refused login. */
  readonly keyspace: string;
  readonly name: string;
  /** A view or a list of those present is whole here, though it travelled as a difference. */
  readonly value: unknown;
}

/** A fault that the test injects itself lasts until `restore`, also beyond `heal`. */
export interface SimulatedVisitor<App extends AppType> {
  readonly name: string;
  /** What `connectPage` returns. A reload replaces it. */
  readonly page: Page<App>;
  /** Every frame that a gateway has sent to it so far, even if the line lost it. */
  readonly frames: readonly string[];
  /** The same, decoded. */
  readonly received: readonly Delivery[];
  /** Its connection breaks, which both ends notice, and it gets no new one. */
  disconnect(): void;
  /** Its line goes silent, as in a tunnel, and neither end is told. */
  cutOff(): void;
  /** Its line carries 8 kB a second, and takes 150 ms longer. */
  slowDown(): void;
  restore(): void;
  /** Its page ends at once, as in a crash, and a new one begins with these options changed. */
  reload(changes?: VisitOptions): void;
}
