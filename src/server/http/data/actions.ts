/** Routes of the form `POST /queues/{key}/verb`, each of which sends one write. */
import { z } from "zod";
import type { Call } from "../../../api/types/call.ts";
import { ask, write } from "./calls.ts";
import { WRITING } from "./inputs.ts";
import { type HeaderName, route } from "./route.ts";

/** A body whose fields are all optional may be left out. */
export const optionalBody = <Shape extends z.ZodRawShape>(shape: Shape) =>
  z.preprocess((given) => given ?? {}, z.strictObject(shape));

export interface Action<Body extends z.ZodType, R, Gives extends z.ZodType> {
  readonly id: string;
  readonly summary: string;
  readonly description?: string;
  readonly body: Body;
  readonly call: (body: z.infer<Body>) => Call<R>;
  /** Without it the response is 204. */
  readonly answer?: readonly [description: string, schema: Gives];
  /** Converts the call's result to the response body. Default: the result itself. */
  readonly result?: (decoded: R) => z.infer<Gives>;
}

const DONE = { 204: { description: "Done.", schema: null } };

/** Returns the function that defines the actions below `base`. */
export const actionRoutes =
  <Base extends string>(group: string, base: Base, headers: readonly HeaderName[]) =>
  <Verb extends string, Body extends z.ZodType, R, Gives extends z.ZodType>(
    verb: Verb,
    { call, answer, result, ...about }: Action<Body, R, Gives>,
  ) => {
    const answers: typeof DONE | { 200: { description: string; schema: Gives } } =
      answer === undefined ? DONE : { 200: { description: answer[0], schema: answer[1] } };
    return route(`POST ${base}/{key}/${verb}`, {
      ...about,
      group,
      query: WRITING,
      headers,
      answers,
      async run(request) {
        const decoded = await ask(write, request, call(request.body as z.infer<Body>));
        return answer === undefined ? { status: 204 } : { body: result?.(decoded) ?? decoded };
      },
    });
  };
