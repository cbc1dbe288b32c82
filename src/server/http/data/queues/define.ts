/** Helpers shared by the queue routes. */
import { isUtf8 } from "node:buffer";
import { malformed } from "../calls.ts";
import type { Checked } from "../route.ts";
import { actionRoutes } from "../actions.ts";

export const group = "Queues";

export const action = actionRoutes(group, "/queues", ["idempotency-key", "kvorum-fence"]);

export function idInPath({ element }: Checked<unknown, unknown>): string {
  const id = element("id");
  if (!isUtf8(id)) throw malformed("id", "expected UTF-8");
  return Buffer.from(id).toString();
}
