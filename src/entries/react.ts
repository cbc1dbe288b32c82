/** `kvorum-client/react`: hooks for the views of a gateway, and for the copies of replicated objects. */
export { type Selector, useCopy, type UsedObject, useObject } from "../objects/react/copies.ts";
export { useSuspenseView } from "../objects/react/suspense.ts";
export {
  useConnection,
  type UsedNamedView,
  type UsedView,
  useEvents,
  useView,
  useViews,
  type ViewOptions,
} from "../objects/react/views.ts";
