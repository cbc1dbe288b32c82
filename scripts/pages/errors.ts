/** Generates `docs/reference/errors.md` from the error tables. */
import { ERRORS, HTTP_ERRORS } from "../../src/core/errors.ts";

const INTRODUCTION = `# Errors

<!-- Written by \`npm run generate\` from src/core/errors.ts. -->

This page lists the error codes, with the usual cause of each and what to do about it. Over HTTP, an error
looks like this:

\`\`\`console
$ curl http://localhost:7411/v1/keyspaces/missing/keys/k
{"error":{"code":"unknown-keyspace","message":"…","hint":"…","definite":true}}
\`\`\`

Every error says whether it is **definite**:

- **Definite**: the operation had no effect and never will. You can repeat it, or report that it failed.
- **Indefinite**: the operation may have taken effect, or may still do so. Read the key to find out, or repeat
  the request with the same idempotency key. Do not report such an outcome as a failure.

Ask the error itself, since [a write to a damaged key](../operating/disks.md#miscounted-collections) is indefinite
although its code is not.

Each interface reports errors in its own form:

- **The typed client** throws a \`KvorumError\` with \`code\`, \`message\`, \`definite\` and \`hint\`.
- **HTTP** responds with the status in the table below, and a body with \`code\`, \`message\`, \`definite\` and \`hint\`. A
  response with status 429 or 503 has the header \`Retry-After\`.
- **The Redis protocol** begins an error with its code, in upper case and without hyphens, such as \`TIMEOUT\`
  or \`NOQUORUM\`. Where Redis has a prefix of its own, that is used instead: \`WRONGTYPE\`, \`CROSSSLOT\`,
  \`CLUSTERDOWN\` (\`no-leader\`), \`TRYAGAIN\` (\`contended\` on one shard), \`NOAUTH\`, \`NOPERM\`, \`OOM\` or \`ERR\`.
  The text says whether the command was done.

In programs, test an error's code, not its text. The table shows the usual message and hint of each code, but an error
with a less common cause has its own. The \`hint\` is empty if it would add nothing to the message.

A command can also refuse its input, such as a key of the wrong type or a malformed number. Such an error is always
definite: nothing has changed. Redis clients get the same text as from Redis, and other clients get the code
\`wrong-type\`, \`too-large\` or \`bad-request\`. A keyspace at its [size limit](../guides/caching.md) also answers
\`too-large\`.
`;

const HTTP_INTRODUCTION = `
## Only over HTTP

The following errors exist only in the HTTP API. They are all definite: the request has changed nothing.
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
