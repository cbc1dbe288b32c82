/** What all parts of one server share to reach the cluster. */
import type { Caller } from "../../../client/calls/caller.ts";
import type { Remote } from "../../../client/directory/remote.ts";
import type { Names } from "../../../client/schema/names.ts";
import type { Definition } from "../../classes/definition.ts";

export interface Backend {
  readonly caller: Caller;
  readonly names: Names;
  readonly definition: Definition;
  readonly directory: Remote;
  /** The server's name. */
  readonly server: string;
  /** The same at all servers of the keyspace, and unknown to visitors. */
  readonly secret: { readonly value: string; readonly since: number; share(): Promise<void> };
  /** The cluster's time. */
  time(): number;
  /** Tells `onError`. An error of an object names it, and the method if one was running. */
  report(error: unknown, object?: string, method?: string, what?: string): void;
}
