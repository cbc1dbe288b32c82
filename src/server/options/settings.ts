/** A setting of the cluster is written, checked and described like the option of its name. */
import type { SettingName, SettingValue } from "../../api/settings.ts";
import { exactBytes, exactDuration } from "../../core/text/quantities.ts";
import { OPTION_LEAVES, type OptionLeaf } from "./table.ts";

export const optionOf = (name: SettingName): OptionLeaf =>
  OPTION_LEAVES.find(({ path }) => path.join(".") === name)!;

/** The exact value, in a form that the option accepts. */
export function settingText(name: SettingName, value: SettingValue): string {
  if (typeof value !== "number" || value === 0) return String(value);
  const { unit } = optionOf(name).info;
  return unit === "ms" ? exactDuration(value) : unit === "bytes" ? exactBytes(value) : String(value);
}
