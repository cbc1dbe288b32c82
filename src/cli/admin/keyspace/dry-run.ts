/** `--dry-run`: shows what a request would move, and changes nothing. */
import type { CliContext } from "../../shared/context.ts";
import { CliError } from "../../shared/failure.ts";
import { fetchPlan, type PlannedRequest, type Reached } from "../../shared/remote/http-client.ts";
import { planText, shortfallLine } from "../../shared/text/plan.ts";

export const DRY_RUN_OPTION = ["--dry-run", "only show what would move, and what would be missing"] as const;

export async function showPlan(
  { stdout, style }: CliContext,
  { url, status }: Reached,
  request: PlannedRequest,
): Promise<void> {
  if (status.placement === undefined)
    throw new CliError(
      `${status.name} cannot plan yet`,
      "Nothing was changed. `kvorum status` says what is missing.",
    );
  const plan = await fetchPlan(url, request);
  stdout.write(`${planText(plan, style)}\n${plan.shortfalls.map(shortfallLine).join("")}`);
  stdout.write(`${style.dim("This was a dry run: nothing was changed.")}\n`);
}
