/** Describes a kind of operation that batches and transactions can contain (`operations.ts`). */
import { z } from "zod";
import type { Call, KeyedCall } from "../../../api/types/call.ts";
import { ask, write } from "./calls.ts";
import { WRITING } from "./inputs.ts";
import { type DataRoute, route } from "./route.ts";

export interface OperationKind<
  Takes extends z.ZodRawShape = z.ZodRawShape,
  Gives extends z.ZodType = z.ZodType,
  Given = unknown,
  R = unknown,
> {
  /** Its fields besides `op`, `keyspace` and `key`. */
  readonly takes: Takes;
  /** Must be deterministic, or a retry with the same `Idempotency-Key` would not be recognised. */
  call(given: Given, key: Uint8Array): Call<R> | KeyedCall<R>;
  readonly gives: Gives;
  result(decoded: R): z.infer<Gives>;
}

/** Type-checks the functions against the schemas. */
export const operationKind = <Takes extends z.ZodRawShape, Gives extends z.ZodType, R>(
  kind: OperationKind<Takes, Gives, z.infer<z.ZodObject<Takes>>, R>,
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
      async (request) => ({
        body: kind.result(await ask(write, request, kind.call(request.body, request.key))),
      }),
    );
  };

export const REMOVED = {
  gives: z.strictObject({ removed: z.int() }),
  result: (removed: number) => ({ removed }),
};
