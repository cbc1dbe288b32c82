/** The cluster's settings over HTTP: what `GET /v1/settings` answers, and what `POST /v1/admin` takes. */
import { z } from "zod";
import type { SettingChange, SettingInfo, SettingValue } from "../../api/settings.ts";
import { SETTING_NAMES } from "../../node/settings.ts";
import { optionOf, settingText } from "../options/settings.ts";

const anyValue = z.union([z.string().max(128), z.number(), z.boolean()]);

export const settingChange = z.strictObject({
  type: z.literal("setting-change"),
  name: z.enum(SETTING_NAMES),
  value: anyValue.nullable().describe("As for the option of that name, such as `2h`. Null: reset it."),
});

/** Checks the value, and converts text such as `2h`. */
export function parseSetting(change: SettingChange): SettingChange | { readonly problem: string } {
  if (change.value === null) return change;
  const option = optionOf(change.name);
  // Only the numbers of a JavaScript program are known to be milliseconds.
  const parsed = option.parse(option.info.unit === "ms" ? String(change.value) : change.value);
  return parsed.ok
    ? { ...change, value: parsed.value as SettingValue }
    : { problem: `${change.name}: ${parsed.problem}.` };
}

export const settingList = z.array(
  z.object({
    name: z.enum(SETTING_NAMES),
    cluster: anyValue.nullable().describe("The cluster's value. Null: it has none."),
    node: anyValue.describe("This node's option, which applies while the cluster has no value."),
    text: z.string().describe("The value that applies, with its unit."),
    description: z.string(),
  }),
);

export const listSettings = (settings: readonly SettingInfo[] = []): z.infer<typeof settingList> =>
  settings.map(({ name, cluster, node }) => ({
    name,
    cluster,
    node,
    text: settingText(name, cluster ?? node),
    description: optionOf(name).info.description,
  }));
