/** `npm run exercise NAME`: runs exercises/NAME.ts in the simulator, and gives a verdict (docs/course/exercises.md). */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ensureInstalled, fail, ROOT } from "./ensure.mjs";

const USAGE = "npm run exercise NAME [-- --seed N] [--messages] [--solution]";

function readArguments() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: { seed: { type: "string" }, messages: { type: "boolean" }, solution: { type: "boolean" } },
    });
  } catch (error) {
    return fail(String(error), `Write: ${USAGE}`);
  }
}

const { values, positionals } = readArguments();
if (values.seed !== undefined && !/^\d+$/.test(values.seed))
  fail("a seed is a whole number", `Write: ${USAGE}`);
ensureInstalled();
const { NAMES, verdictOn } = await import("../exercises/runner/verdict.ts");
const name = (positionals[0] ?? "").toLowerCase().replace(/^exercises[/\\]|\.ts$/g, "");
if (!NAMES.includes(name))
  fail(
    `there is no exercise ${name || "without a name"}`,
    `Run one of them: npm run exercise ${NAMES.join(" | ")}.`,
  );

const file = `exercises/${values.solution ? "solutions/" : ""}${name}.ts`;
const { compile } = await import("../exercises/runner/program.ts");
const program = await compile(join(ROOT, file)).catch((/** @type {Error} */ error) =>
  fail(`${file} cannot be loaded`, error.message),
);
const seeds = values.seed === undefined ? undefined : [Number(values.seed)];
const { ok, text } = verdictOn(name, program, { seeds, messages: values.messages });
console.log(text);
process.exitCode = ok ? 0 : 1;
