import { Failure } from "../../core/reply.ts";
import type { CommandCall } from "./contract.ts";

/** Wrong arity, or arguments that no state could make right. Null: the command is well formed. */
export function refuseMalformed({ spec, args }: CommandCall): Failure | null {
  const count = args.length + 1;
  if (spec.arity >= 0 ? count !== spec.arity : count < -spec.arity) {
    return new Failure(`ERR wrong number of arguments for '${spec.name}' command`);
  }
  return spec.validate?.(args) ?? null;
}
