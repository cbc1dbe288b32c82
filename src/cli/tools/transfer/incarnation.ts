/** Distinguishes a Redis that restarted without its data from one whose keys were deleted. */
import { plural } from "../../../core/text/plural.ts";
import { CliError } from "../../shared/failure.ts";
import { textOf } from "./link.ts";
import { infoField, type Server } from "./server.ts";

export interface Incarnation {
  /** Redis's `run_id`, which is new at each start. */
  readonly id: string;
  readonly keys: number;
}

export async function incarnationOf({ link }: Server): Promise<Incarnation> {
  const [keys, info] = await link.all([["DBSIZE"], ["INFO", "server"]]);
  return { id: infoField(textOf(info), "run_id"), keys: Number(link.accepted(keys, "DBSIZE")) };
}

export function checkSurvival({ link }: Server, before: Incarnation, now: Incarnation, advice: string): void {
  if (now.id !== before.id && now.keys < before.keys / 2)
    throw new CliError(
      `${link.name} has restarted with ${now.keys} of its ${plural(before.keys, "key")}`,
      advice,
    );
}
