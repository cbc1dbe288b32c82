/** Helpers shared by the queue routes. */
import { isUtf8 } from "node:buffer";
import { z } from "zod";
import type { Call } from "../../../../api/types/call.ts";
import { ask, malformed, write } from "../calls.ts";
import { WRITING } from "../inputs.ts";
import { type Checked, route } from "../route.ts";

export const group = "Queues";

export function idInPath({ element }: Checked<unknown, unknown>): string {
  const id = element("id");
  if (!isUtf8(id)) throw malformed("id", "expected UTF-8");
  return Buffer.from(id).toString();
}

/** A body whose fields are all optional may be left out. */
export const optionalBody = <Shape extends z.ZodRawShape>(shape: Shape) =>
  z.preprocess((given) => given ?? {}, z.strictObject(shape));

interface Action<Body extends z.ZodType, R, Gives extends z.ZodType> {
  readonly id: string;
  readonly summary: string;
  readonly description?: string;
  readonly body: Body;
  readonly call: (body: z.infer<Body>) => Call<R>;
  /** Without it the answer is 204. */
  readonly answer?: {
    readonly description: string;
    readonly schema: Gives;
    readonly of: (decoded: R) => z.infer<Gives>;
  };
}

const DONE = { 204: { description: "Done.", schema: null } };

/** `POST /queues/{key}/verb`: one write. */
export function action<Verb extends string, Body extends z.ZodType, R, Gives extends z.ZodType>(
  verb: Verb,
  { call, answer, ...about }: Action<Body, R, Gives>,
) {
  const answers: typeof DONE | { 200: NonNullable<typeof answer> } =
    answer === undefined ? DONE : { 200: answer };
  return route(
    {
      ...about,
      method: "POST",
      path: `/queues/{key}/${verb}` as const,
      group,
      query: WRITING,
      headers: ["idempotency-key", "kvorum-fence"],
      answers,
    },
    async (request) => {
      const decoded = await ask(write, request, call(request.body as z.infer<Body>));
      return answer === undefined ? { status: 204 } : { body: answer.of(decoded) };
    },
  );
}
