import { DiskError } from "./world.ts";

/** Stored JSON without a `format` has format 1. A newer one would parse, and be misread; it is no damage, so nothing may heal it. */
export function parseStored<Fields extends object>(text: string, path: string, known: number): Fields {
  const stored = JSON.parse(text) as Fields & { readonly format?: number };
  const { format = 1 } = stored;
  if (format <= known) return stored;
  const detail = `written by a newer Kvorum (format ${format}; this version knows ${known}). Start that version.`;
  throw new DiskError("foreign", path, detail);
}
