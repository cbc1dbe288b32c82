/** What a node needs for tracing. src/server/tracing implements it, and is loaded only when that is on. */
import type { CommandCall } from "../../data/engine/contract.ts";
import type { CallOptions, ReplyCallback } from "../api.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import type { Request, RequestTrace } from "../replicas/request.ts";

export interface Tracer {
  /** Span counts since the start. */
  readonly counters: { readonly exported: number; readonly dropped: number };
  /**
   * Called when a command or transaction arrives. Returns what to continue with; the options have a
   * `traceparent` only if the call is sampled.
   */
  enter(
    work: CommandCall | readonly CommandCall[],
    options: CallOptions,
    caller: ReplyCallback,
  ): { readonly options: CallOptions; readonly caller: ReplyCallback };
  /** One shard's part of a sampled call. Null: `traceparent` is malformed. */
  follow(request: Request, traceparent: string, table: RoutingTable): RequestTrace | null;
}
