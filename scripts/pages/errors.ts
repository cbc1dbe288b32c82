/** Generates `docs/reference/errors.md` from the error tables. */
import { ERRORS, HTTP_ERRORS } from "../../src/core/errors.ts";

const INTRODUCTION = `# Errors

<!-- Written by \`npm run generate\` from src/core/errors.ts. -->

A **definite** error means that the operation had no effect and never will. After any other, it may have taken effect:
read the key to find out, or repeat the request with the same idempotency key. Ask the error itself, since
[a write to a damaged key](../operating/disks.md#miscounted-collections) is indefinite although its code is not.

- **The typed client** throws a \`KvorumError\` with \`code\`, \`message\`, \`definite\` and \`hint\`.
- **HTTP** responds with the status below, and those four fields in \`error\`. Status 429 and 503 have \`Retry-After\`.
- **The Redis protocol** begins an error with its code, as in \`NOQUORUM\`, or with Redis' own prefix: \`WRONGTYPE\`,
  \`CROSSSLOT\`, \`CLUSTERDOWN\` (\`no-leader\`), \`TRYAGAIN\` (\`contended\` on one shard), \`NOAUTH\`, \`NOPERM\`, \`OOM\` or
  \`ERR\`. The text says whether the command was done.

Test the code, since a less common cause has its own message and hint. A command that refuses its input gives Redis
clients the text of Redis, and others \`wrong-type\`, \`too-large\` or \`bad-request\`.
`;

const HTTP_INTRODUCTION = `
## Only over HTTP

These errors are definite, unless the body says otherwise for a method that has thrown.
`;

const anchored = (code: string): string => `<a id="${code}"></a>\`${code}\``;

export function errorPage(): string {
  const rows = Object.entries(ERRORS).map(
    ([code, { definite, status, sentence, hint }]) =>
      `| ${anchored(code)} | ${definite ? "yes" : "**no**"} | ${status} | ${sentence} | ${hint} |`,
  );
  const httpRows = Object.entries(HTTP_ERRORS).map(
    ([code, { status, sentence, hint }]) => `| ${anchored(code)} | ${status} | ${sentence} | ${hint} |`,
  );
  return [
    INTRODUCTION,
    "| code | definite | HTTP | meaning | what to do |",
    "|---|---|---|---|---|",
    ...rows,
    HTTP_INTRODUCTION,
    "| code | HTTP | meaning | what to do |",
    "|---|---|---|---|",
    ...httpRows,
    "",
  ].join("\n");
}
