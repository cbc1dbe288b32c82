/** Generates `docs/reference/problems.md` from the table of problem codes. */
import { PROBLEM_CODES } from "../../src/node/report/problem-codes.ts";

const INTRODUCTION = `# Codes of health problems

<!-- Written by \`npm run generate\` from src/node/report/problem-codes.ts. -->

\`kvorum status\`, [\`kvorum doctor\`](../operating/recovery.md#doctor), the console and \`GET /v1/cluster/problems\`
report each finding with advice and one of these codes. Use the codes in scripts, since the texts can change.

A *critical* problem means that some data cannot be read or written, and makes the health \`unavailable\`. A
*warning* makes it \`degraded\`. A *note* is about something that you may have chosen, and does not affect the health.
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
