/** Describes a kind of operation that batches and transactions can contain (`operations.ts`). */
import { z } from "zod";
import type { Call, KeyedCall } from "../../../api/types/call.ts";
import { ask, write } from "./calls.ts";
import { WRITING } from "./inputs.ts";
import { route } from "./route.ts";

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
): OperationKind<z.ZodRawShape, Gives> => kind;

/** Makes routes that do one operation each, whose fields are the body. */
export const operationRoutes =
  <Base extends string, Kinds extends Record<keyof Kinds, OperationKind>>(
    group: string,
    base: Base,
    kinds: Kinds,
  ) =>
  <Verb extends string, Id extends keyof Kinds & string>(
    verb: Verb,
    id: Id,
    summary: string,
    description: string,
  ) => {
    const kind: OperationKind = kinds[id];
    const schema: Kinds[Id]["gives"] = kinds[id].gives;
    return route(`POST ${base}/{key}/${verb}`, {
      id,
      group,
      summary,
      query: WRITING,
      headers: ["idempotency-key", "kvorum-fence"],
      body: z.strictObject(kind.takes),
      answers: { 200: { description, schema } },
      run: async (request) => ({
        body: kind.result(await ask(write, request, kind.call(request.body, request.key))),
      }),
    });
  };

export const REMOVED = {
  gives: z.strictObject({ removed: z.int() }),
  result: (removed: number) => ({ removed }),
};

export const ADDED = {
  gives: z.strictObject({ added: z.int() }),
  result: (added: number) => ({ added }),
};
