/** Helpers shared by the directory routes. */
import { z } from "zod";
import { COMMON, wait } from "../inputs.ts";
import { actionRoutes } from "../actions.ts";

export const group = "Directories";

export const action = actionRoutes(group, "/directories", ["idempotency-key"]);

export const serialInQuery = z
  .string()
  .regex(/^\d{1,16}$/, "expected a whole number")
  .transform(Number);

/** Query parameters of long polls. */
export const FOLLOWING = {
  ...COMMON,
  cursor: serialInQuery.default(0).describe("From the previous answer."),
  wait: wait.optional(),
};
