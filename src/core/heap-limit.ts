/** The size at which a process runs out of heap. */
const MIB = 2 ** 20;
/** Without flags, V8 reserves less than this share of its limit for short-lived data. */
const YOUNG_SHARE = 0.1;

/** The limit that V8 reports includes up to 192 MiB for short-lived data, however small a flag makes the rest. */
export function oldGenerationLimit(reported: number, flags: string, workerMib?: number): number {
  const mibOf = (space: string): number =>
    Number(
      [...flags.replaceAll("_", "-").matchAll(RegExp(`-max-${space}-space-size=(\\d+)`, "g"))].at(-1)?.[1],
    );
  const chosen = (mibOf("old") || workerMib || Infinity) * MIB;
  return chosen < reported ? chosen : reported - (3 * mibOf("semi") * MIB || YOUNG_SHARE * reported);
}
