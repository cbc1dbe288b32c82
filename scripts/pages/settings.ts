/**
 * Generates `server/embedded/settings.ts` from the options schema. An inferred type would make every user's compiler
 * load zod and the server's declarations, and would show no descriptions in editors.
 */
import { z } from "zod";
import { info, type OptionInfo } from "../../src/server/options/kinds.ts";
import { schema } from "../../src/server/options/schema.ts";

const WIDTH = 110;

/** Options whose defaults are not those of `kvorum serve`: see `DEFAULTS` in `server/embedded/node-settings.ts`. */
const OWN_DEFAULTS: Readonly<Record<string, string>> = {
  respPort: "closed; 0 takes any free port",
  httpPort: "closed; 0 takes any free port",
  peerPort: "any free port, which is enough for a cluster of one node",
  "quarantine.endAfter": "0",
};

const WITH_UNIT: Readonly<Record<string, string>> = { ms: "Duration", bytes: "Size" };

export function settingsSource(): string {
  return [
    "// Written by `npm run generate` from src/server/options/schema.ts. Do not edit.",
    "",
    '/** Milliseconds, or a text such as `"5s"`. */',
    'type Duration = number | `${number}${"ms" | "s" | "m" | "min" | "h" | "d"}`;',
    "",
    '/** Bytes, or a text such as `"64MiB"`. */',
    'type Size = number | `${number}${"" | " "}${"K" | "M" | "G" | "T"}${"iB" | "B"}`;',
    "",
    "/** The options of `kvorum serve`. Addresses are texts: `host:port`, and `name=host:port` in `initial`. */",
    "export interface NodeSettings {",
    ...membersOf(schema.shape, []),
    "}",
    "",
  ].join("\n");
}

function membersOf(shape: Readonly<Record<string, z.ZodType>>, outer: readonly string[]): string[] {
  const indent = "  ".repeat(outer.length + 1);
  return Object.entries(shape).flatMap(([name, option]) => {
    const path = [...outer, name];
    if (option instanceof z.ZodObject) {
      const members = membersOf(option.shape as Record<string, z.ZodType>, path);
      return [`${indent}readonly ${name}?: {`, ...members, `${indent}};`];
    }
    const about = info.get(option)!;
    const isRequired = name === "dataDir";
    const fallback =
      OWN_DEFAULTS[path.join(".")] ?? about.fallback ?? JSON.stringify(option.parse(undefined));
    return [
      ...comment(isRequired ? about.description : `${about.description} Default: ${fallback}.`, indent),
      `${indent}readonly ${name}${isRequired ? "" : "?"}: ${typeOf(option, about)};`,
    ];
  });
}

function typeOf(option: z.core.$ZodType, about: OptionInfo): string {
  if (option instanceof z.ZodDefault) return typeOf(option.unwrap(), about);
  if (option instanceof z.ZodNullable) return `${typeOf(option.unwrap(), about)} | null`;
  // A preprocessor comes before the schema, and a transformation after it.
  if (option instanceof z.ZodPipe)
    return typeOf(option.in instanceof z.ZodTransform ? option.out : option.in, about);
  if (option instanceof z.ZodArray) return `readonly ${typeOf(option.element, about)}[]`;
  if (option instanceof z.ZodEnum) return option.options.map((value) => JSON.stringify(value)).join(" | ");
  if (option instanceof z.ZodNumber) return WITH_UNIT[about.unit ?? ""] ?? "number";
  if (option instanceof z.ZodBoolean) return "boolean";
  if (option instanceof z.ZodString || option instanceof z.ZodStringFormat) return "string";
  throw new Error(`no TypeScript type is known for the option "${about.description}"`);
}

function comment(text: string, indent: string): string[] {
  const short = `${indent}/** ${text} */`;
  if (short.length <= WIDTH) return [short];
  const lines = text.match(new RegExp(`\\S.{0,${WIDTH - indent.length - 4}}(?= |$)`, "g"))!;
  return [`${indent}/**`, ...lines.map((line) => `${indent} * ${line}`), `${indent} */`];
}
