/** Generates `docs/reference/problems.md` from the table of problem codes. */
import { PROBLEM_CODES } from "../../src/node/report/problem-codes.ts";

const INTRODUCTION = `# Codes of health problems

<!-- Written by \`npm run generate\` from src/node/report/problem-codes.ts. -->

\`kvorum status\`, [\`kvorum doctor\`](../operating/recovery.md#doctor), the console and \`GET /v1/cluster/problems\`
report what is wrong with a cluster, and the commands add notes.
Each finding comes with advice for your case, and has one of the codes below.
Use the codes in scripts and in \`kvorum doctor --ignore\`, since the texts can change.

A *critical* problem means that some data cannot be read or written, and makes the health \`unavailable\`. A
*warning* makes it \`degraded\`. A *note* is about something that you may have chosen, and does not affect the health.
The errors that single requests get have [their own codes](errors.md).
`;

export function problemPage(): string {
  const sections = Object.entries(PROBLEM_CODES).flatMap(([title, codes]) => [
    `## ${title}\n`,
    "| code | meaning |",
    "|---|---|",
    ...Object.entries(codes).map(([code, meaning]) => `| <a id="${code}"></a>\`${code}\` | ${meaning} |`),
    "",
  ]);
  return [INTRODUCTION, ...sections].join("\n");
}
