import type { StandardSchema } from "../../../client/schema/standard-schema.ts";

const PASSING: StandardSchema<unknown, never> = {
  "~standard": { version: 1, vendor: "kvorum", validate: (value) => ({ value: value as never }) },
};

/** The option `schemas` for methods that workloads and tests expose, and whose arguments they trust. */
export const anyArguments = <const Name extends string>(
  ...methods: readonly Name[]
): Record<NoInfer<Name>, StandardSchema<unknown, never>> =>
  Object.fromEntries(methods.map((method) => [method, PASSING])) as Record<Name, typeof PASSING>;
