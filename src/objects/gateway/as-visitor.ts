/**
 * `app.as`: the client of a page, connected to its gateway within the process. So both get the same from the same
 * code.
 */
import { currentRerun } from "../../client/calls/rerun.ts";
import { captureContext } from "../../client/process/contexts.ts";
import { inTime } from "../../client/user-code.ts";
import { connectPage } from "../page/connect.ts";
import { definite } from "../page/errors.ts";
import type { OpenSocket } from "../page/options.ts";
import type { NamedView, Needing, Page, PageObject, PageView, ViewNames } from "../page/types.ts";
import type { Visitor } from "../views/identity.ts";
import type { PageConnections } from "./connections.ts";
import { LocalArrival } from "./login.ts";
import type { AppType, ObjectShape } from "../protocol/app.ts";
import { fromWire, toWire } from "../protocol/values.ts";
import { checkNames, refuseOption } from "./settings.ts";

/** An object, as the server uses it for a visitor. Both reject with the `PageError` that a page would get. */
export interface VisitedObject<S extends ObjectShape = ObjectShape> {
  readonly call: PageObject<S>["call"];
  /** Resolves to a view that shows all calls which have completed before. */
  readonly read: () => Promise<S["view"]>;
}

interface VisitedOptions {
  /**
   * For a request that may be repeated. For a day, this visitor's calls of the object with one key run once and get the
   * same outcome. Another method or other arguments fail with `idempotency-mismatch`. An empty key is none.
   */
  readonly idempotencyKey?: string | null | undefined;
}

interface VisitedKeyspace<S extends ObjectShape> {
  /** For a paged view, `read` gives the first page. */
  get<V extends ViewNames<S>>(
    name: string,
    view: V,
    ...args: Needing<NamedView<S, V>["args"]>
  ): Pick<PageView<S, V>, "call" | "read">;
  get(name: string, options?: VisitedOptions): VisitedObject<S>;
}

export type AsVisitor<Shapes> = {
  readonly [Name in keyof Shapes]: Shapes[Name] extends ObjectShape ? VisitedKeyspace<Shapes[Name]> : never;
};

type AnyShapes = Record<string, ObjectShape>;
type AnyPage = Page<AppType<AnyShapes>>;

export function asVisitor(connections: PageConnections, visitor: Visitor): AsVisitor<AnyShapes> {
  const { clock, driver, settings } = connections.core;
  const timeout = settings.callTimeout;
  const connect = (idempotencyKey?: string): AnyPage =>
    connectPage<AppType<AnyShapes>>("", {
      socket: localSocket(connections, new LocalArrival(visitor, idempotencyKey)),
      clock,
      random: driver.random,
      // The gateway's own answer to a late call says more, and comes first.
      timeout: 2 * timeout,
      confirmUnload: false,
    });
  /** One client for all calls without a key, which keeps them in order. It hangs up when it is idle. */
  let caller: AnyPage | undefined;

  /** With a client of its own, since one that has the object open would answer with the view that it has. */
  async function readOnce<R>(read: (page: AnyPage) => Promise<R>): Promise<R> {
    const page = connect();
    try {
      return await inTime(clock, timeout, read(page), () =>
        definite("unreachable", `No view has come within callTimeout (${timeout} ms).`),
      );
    } finally {
      page.close();
    }
  }

  const objectOf = (keyspace: string, ...names: [string, unknown?]): VisitedObject => {
    const key = keyIn(names[1]);
    let keyed: AnyPage | undefined;
    const at = (page: AnyPage): PageObject => page.keyspaces[keyspace]!.get(...(names as [string]));
    return {
      get call() {
        const { call } = at(key ? (keyed ??= connect(key)) : (caller ??= connect()));
        const rerun = currentRerun();
        if (key) rerun?.onOtherWrite();
        if (key || rerun === undefined) return call;
        const { definition } = connections.core.exposed(keyspace);
        return new Proxy(call, {
          get: (calls, method: string) =>
            definition.has(method) && !definition.isReadOnly(method)
              ? () => rerun.refuse(`The call ${method}() through app.as`, "Give it an idempotencyKey")
              : Reflect.get(calls, method),
        });
      },
      // A copy, which the program may change.
      read: async () => fromWire(toWire(await readOnce((page) => at(page).read()))),
    };
  };
  return Object.fromEntries(
    Object.keys(settings.objects).map((keyspace) => [
      keyspace,
      { get: (...names: [string]) => objectOf(keyspace, ...names) },
    ]),
  );
}

/** In the place of options, `get` may have the name of a view, or an index from `map`. Throws `bad-request`. */
function keyIn(options: unknown): string | undefined {
  if (typeof options !== "object" || options === null) return undefined;
  checkNames(options, ["idempotencyKey"], "get");
  const idempotencyKey = (options as VisitedOptions).idempotencyKey ?? "";
  return typeof idempotencyKey === "string" ? idempotencyKey : refuseOption("idempotencyKey is a string.");
}

/** Each end hears the other in a microtask, so that neither runs in the middle of the other's step. */
function localSocket(connections: PageConnections, arrival: LocalArrival): OpenSocket {
  // The client may connect again at any time.
  const inRequest = captureContext();
  return (_url, page) => {
    queueMicrotask(() => page.onOpen());
    const socket = {
      send: (frame: string) => queueMicrotask(() => page.onMessage(frame)),
      close: () => queueMicrotask(() => page.onClose()),
      bufferedAmount: 0,
    };
    const gateway = inRequest(() => connections.acceptLocal(arrival, socket));
    return {
      send: (frame) => queueMicrotask(() => gateway.onFrame(frame)),
      close: () => queueMicrotask(() => gateway.onClose()),
    };
  };
}
