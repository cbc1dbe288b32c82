/** Helpers shared by the directory routes. */
import { z } from "zod";
import type { DirectoryCall } from "../../../../api/types/directory/calls.ts";
import { ask, write } from "../calls.ts";
import { COMMON, wait, WRITING } from "../inputs.ts";
import { route } from "../route.ts";

export const group = "Directories";

export const serialInQuery = z
  .string()
  .regex(/^\d{1,16}$/, "expected a whole number")
  .transform(Number);

/** Of long polls. */
export const FOLLOWING = {
  ...COMMON,
  cursor: serialInQuery.default(0).describe("From the previous answer."),
  wait: wait.optional(),
};

interface Action<Body extends z.ZodType, R, Gives> {
  readonly id: string;
  readonly summary: string;
  readonly description?: string;
  readonly body: Body;
  readonly call: (body: z.infer<Body>) => DirectoryCall<R>;
  readonly answer: readonly [description: string, schema: Gives];
  /** For a reply that is no object. */
  readonly wrap?: (reply: R) => object;
}

/** `POST /directories/{key}/verb`: one write. */
export function action<Verb extends string, Body extends z.ZodType, R, Gives extends z.ZodType>(
  verb: Verb,
  { call, answer: [description, schema], wrap, ...about }: Action<Body, R, Gives>,
) {
  const path = `/directories/{key}/${verb}` as const;
  return route(
    {
      ...about,
      method: "POST",
      path,
      group,
      query: WRITING,
      headers: ["idempotency-key"],
      answers: { 200: { description, schema } },
    },
    async (request) => {
      const reply = await ask(write, request, call(request.body as z.infer<Body>));
      return { body: wrap?.(reply) ?? reply };
    },
  );
}
