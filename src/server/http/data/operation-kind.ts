/** Describes a kind of operation that batches and transactions can contain (`operations.ts`). */
import { z } from "zod";
import type { Reply } from "../../../core/reply.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { write } from "./calls.ts";
import { WRITING } from "./inputs.ts";
import { type DataRoute, route } from "./route.ts";

export interface OperationKind<
  Takes extends z.ZodRawShape = z.ZodRawShape,
  Gives extends z.ZodType = z.ZodType,
  Given = unknown,
> {
  /** Its fields besides `op`, `keyspace` and `key`. */
  readonly takes: Takes;
  /** Must be deterministic, or a retry with the same `Idempotency-Key` would not be recognised. */
  call(key: Uint8Array, given: Given): CommandCall;
  readonly gives: Gives;
  result(reply: Reply): z.infer<Gives>;
}

/** Type-checks the functions against the schemas. */
export const operationKind = <Takes extends z.ZodRawShape, Gives extends z.ZodType>(
  kind: OperationKind<Takes, Gives, z.infer<z.ZodObject<Takes>>>,
): OperationKind => kind;

/** Makes routes that do one operation each, whose fields are the body. */
export const operationRoutes =
  <Id extends string>(group: string, base: string, kinds: Record<Id, OperationKind>) =>
  (path: string, id: Id, summary: string, description: string): DataRoute => {
    const kind = kinds[id];
    return route(
      {
        method: "POST",
        path: `${base}/{key}/${path}`,
        id,
        group,
        summary,
        query: WRITING,
        headers: ["idempotency-key", "kvorum-fence"],
        body: z.strictObject(kind.takes),
        answers: { 200: { description, schema: kind.gives } },
      },
      async (request) => ({ body: kind.result(await write(request, kind.call(request.key, request.body))) }),
    );
  };

export const REMOVED = {
  gives: z.strictObject({ removed: z.int() }),
  result: (reply: Reply) => ({ removed: Number(reply) }),
};
