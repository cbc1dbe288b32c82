/** Generates `docs/reference/errors.md` from the error tables. */
import { ERRORS, HTTP_ERRORS } from "../../src/core/errors.ts";

const INTRODUCTION = `# Errors

<!-- Written by \`npm run errors\` from src/core/errors.ts. -->

Every error has a code, and says whether it is **definite**:

- **Definite**: the operation had no effect and never will. It is safe to repeat it, or to tell the user that it failed.
- **Indefinite**: it may have taken effect, or may still do so. Read the key to find out, or repeat the request with the same idempotency key. An
  application should not report such an outcome as a failure.

| interface | how it reports errors |
|---|---|
| typed client | throws \`KvorumError\` with \`code\`, \`message\`, \`definite\` and \`hint\` |
| HTTP | the status below, and \`{ "error": { "code", "message", "hint", "definite" } }\`; a 429 or 503 has \`Retry-After\` |
| Redis protocol | the code in upper case without hyphens, or Redis' own prefix where it has one: \`TIMEOUT\`, \`NOQUORUM\`, \`WRONGTYPE\`, \`CROSSSLOT\`, \`CLUSTERDOWN\` (\`no-leader\`), \`NOAUTH\`, \`NOPERM\`, otherwise \`ERR\`. The text says whether the command was done |

The tables give each code's usual cause and what to do about it. An error with another cause has a message of its
own, and a \`hint\` that fits it; the hint is empty where the message says it all. Programs should go by the code.

What a command itself refuses, such as a wrong type or a malformed number, has Redis' wording in the Redis protocol, and one of the codes \`wrong-type\`, \`too-large\` and
\`bad-request\` elsewhere. That is always definite.
`;

const HTTP_INTRODUCTION = `
## Only over HTTP

The request itself was refused, so all of these are definite.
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
