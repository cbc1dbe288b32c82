/** Tells operators whether the migrations of a served class can go. */
import { plural } from "../../core/text/plural.ts";

interface Versions {
  readonly version: number | null;
  readonly migrated: number | null;
}

/** Needs all objects of the class. Null while they have its first version. */
export function migrationsText(objects: readonly Versions[]): string | null {
  const latest = objects.reduce((most, { version }) => Math.max(most, version ?? 1), 1);
  const behind = objects.filter(({ migrated }) => migrated !== latest).length;
  if (latest === 1) return null;
  return behind === 0
    ? `migrations up to version ${latest} can go, once no older server is left, and no backup holds an earlier version.`
    : `${plural(behind, "object")} may still need migrations. Keep them until upgrade() has succeeded.`;
}
