/** How a family of routes describes an operation that batches and transactions can contain (`operations.ts`). */
import { z } from "zod";
import type { Reply } from "../../../core/reply.ts";
import type { CommandCall } from "../../../data/contract.ts";

export interface OperationKind<
  Takes extends z.ZodRawShape = z.ZodRawShape,
  Gives extends z.ZodType = z.ZodType,
  Given = unknown,
> {
  /** Its fields besides `op`, `keyspace` and `key`. */
  readonly takes: Takes;
  /** Must be the same for the same request, or a repetition with its `Idempotency-Key` would not be recognised. */
  call(key: Uint8Array, given: Given): CommandCall;
  readonly gives: Gives;
  result(reply: Reply): z.infer<Gives>;
}

/** Holds the functions against the schemas. */
export const operationKind = <Takes extends z.ZodRawShape, Gives extends z.ZodType>(
  kind: OperationKind<Takes, Gives, z.infer<z.ZodObject<Takes>>>,
): OperationKind => kind;

export const REMOVED = {
  gives: z.strictObject({ removed: z.int() }),
  result: (reply: Reply) => ({ removed: Number(reply) }),
};
