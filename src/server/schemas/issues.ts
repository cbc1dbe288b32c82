/** Says why a schema has refused a request. */
import type { z } from "zod";

const MAX_ISSUES = 20;

/** One sentence that names the fields that are wrong; `whole` stands for the value itself. */
export function issuesOf(error: z.ZodError, whole: string): string {
  const more = error.issues.length - MAX_ISSUES;
  return error.issues
    .slice(0, MAX_ISSUES)
    .map(({ path, message }) => `${path.length === 0 ? whole : path.join(".")}: ${message}`)
    .concat(more > 0 ? `and ${more} more` : [])
    .join("; ");
}
