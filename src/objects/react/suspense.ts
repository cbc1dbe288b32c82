/** `useSuspenseView`, which a bundler leaves out of the pages that do not use it. */
import { useMemo, useSyncExternalStore } from "react";
import type { ObjectShape } from "../protocol/app.ts";
import type { NamedView, PageKeyspace, PageObject, ViewNames } from "../page/types.ts";
import {
  type NamedViewOptions,
  subscribeToNothing,
  type UsedNamedView,
  type UsedView,
  useView,
  type ViewOptions,
  type ViewParameters,
} from "./views.ts";

/**
 * React does not say when it discards a render. So a suspended one keeps its object open only this long, and then has
 * React render again, which it does only if it still wants the component. An object lingers in between.
 */
const HOLD_MS = 500;

/**
 * Like `useView`, but suspends until there is a view, and throws a refusal or the view's failure to the error boundary.
 * On a server it needs `initial`, or React leaves the boundary to the browser.
 */
export function useSuspenseView<S extends ObjectShape, V extends ViewNames<S>>(
  keyspace: PageKeyspace<S>,
  name: string,
  view: V,
  ...options: NamedViewOptions<S, V>
): Omit<UsedNamedView<S, V>, "view"> & { readonly view: NamedView<S, V>["view"] };
export function useSuspenseView<S extends ObjectShape>(
  keyspace: PageKeyspace<S>,
  name: string,
  options?: ViewOptions<NoInfer<S["view"]>>,
): Omit<UsedView<S>, "view"> & { readonly view: S["view"] };
export function useSuspenseView(keyspace: object, name: string, ...rest: ViewParameters): unknown {
  const used = (useView as (keyspace: object, name: string, ...rest: ViewParameters) => unknown)(
    keyspace,
    name,
    ...rest,
  ) as PageObject;
  const isOnServer = useSyncExternalStore(
    subscribeToNothing,
    () => false,
    () => true,
  );
  const { view, status, error, subscribe } = used;
  // Until it is committed, as while a sibling is suspended, each render lets its object linger anew.
  useMemo(() => status === "live" && subscribe(() => undefined)(), [subscribe]);
  if (view !== undefined || status === "live") return used;
  if (isOnServer)
    throw new Error("useSuspenseView has no view on a server. Give it `initial` to render it there.");
  if (status === "closed" || error?.code === "internal" || error?.code === "too-large") throw error;
  let stop: () => void;
  throw new Promise((wake) => {
    stop = subscribe(wake);
    setTimeout(wake, HOLD_MS);
  }).then(() => stop());
}
