/** `docs/reference/configuration.md`: how options are written, and a table of all of them. */
import { OPTION_LEAVES, type OptionLeaf } from "../../src/server/options/table.ts";
import { showOption } from "../../src/cli/options/explain.ts";
import { pathOf } from "../../src/cli/options/names.ts";

const BEFORE = `# Configuration

<!-- Written by \`npm run errors\` from scripts/pages/configuration.ts and src/server/options/table.ts. -->

Each option of \`kvorum serve\` can be given as a flag, in the environment or in a YAML file (\`--config FILE\` or \`KVORUM_CONFIG\`). Flags override
the environment, which overrides the file. The three names of an option follow from each other:

| file | flag | environment |
|---|---|---|
| \`limits.maxConnections\` | \`--limits-max-connections\` | \`KVORUM_LIMITS_MAX_CONNECTIONS\` |

\`\`\`yaml
name: n1
dataDir: /var/lib/kvorum
host: 10.0.0.1
initial:
  n1: 10.0.0.1:7412
  n2: 10.0.0.2:7412
  n3: 10.0.0.3:7412
tls:
  cert: /etc/kvorum/n1.crt
  key: /etc/kvorum/n1.key
  ca: /etc/kvorum/ca.crt
adminPasswordFile: /etc/kvorum/admin.password
limits:
  requestTimeout: 5s
\`\`\`

\`kvorum serve --explain-config\` prints every option with its value, where the value came from and what is accepted, and starts nothing. Options are read
at the start; only certificate files are read again while a node runs.
`;

const AFTER = `## How values are written

The same rules hold for flags, variables, the file, and the options of all other commands. Case matters only in names and paths. An ambiguous value
is refused, with a message that shows the possible spellings.

| value | accepted | refused |
|---|---|---|
| number | \`20000\`, \`20_000\`, \`2e4\` | \`20.000\`, \`20,000\` (20 or 20000?), \`0644\` (octal?) |
| duration | \`750ms\`, \`5s\`, \`1.5 sec\`, \`1min\`, \`1m30s\`, \`2h\`, \`PT5S\`; a plain number is in milliseconds (in seconds for \`bench\` and \`--watch\`) | \`1.500s\`, \`1,5s\` |
| size | \`1048576\`, \`64MB\`, \`64 MiB\`, \`64m\`; always binary: 1 KB = 1024 bytes | \`1.000 MB\` |
| switch | \`true\`, \`yes\`, \`on\`, \`1\`; \`false\`, \`no\`, \`off\`, \`0\` | |
| list | separated by commas, semicolons or white space; in YAML also a list, and for \`initial\` a map of name to address | |
| address | \`host:port\`, \`[::1]:7412\`, also as a URL (\`tcp://host:7412\`) | \`::1:7412\` |
| path | relative to the working directory; a leading \`~\` or \`$HOME\` is the home directory | other variables, URLs, Windows paths on other systems |

- An empty variable counts as not set, but an empty backup key is refused. White space and quotes around a value are stripped, except in \`KVORUM_PASSWORD\`.
- A variable that looks like a misspelt option (\`KVORUM_RESPPORT\`) is refused. Other unknown \`KVORUM_\` variables are ignored with a warning, and so are those that
  Kubernetes sets for a Service named \`kvorum\`.
- Files are UTF-8 or UTF-16, with any line endings. Text in another encoding is refused with its line number; this holds for configurations, histories, password files and certificates.

## Which cluster a command talks to

\`KVORUM_URL\` names the cluster for every command, the shell, \`kvorum bench\` and the examples. It takes the RESP or HTTP address of any node, or several separated by commas:

    127.0.0.1:7410     kvorum://ada:secret@10.0.0.5:7410,10.0.0.6:7410     https://n1.lan:7411     redis://127.0.0.1:7410

\`kvorums://\`, \`rediss://\` and \`https://\` mean TLS. An address without a scheme uses TLS if \`--ca\` or \`KVORUM_CA\` is given.
Every command that talks to a cluster takes \`--url\` and
\`--address\` (\`-a\`), which mean the same; \`kvorum exec\` takes them before the command. They override the
variable, and so does \`KVORUM_ADDRESS\` for commands that use the Redis protocol. Without any of them, commands use the cluster of \`kvorum dev\`; they never fall back to it when a cluster that
was named does not answer.
`;

export function configurationPage(): string {
  const sections = new Map<string, string[]>();
  for (const leaf of OPTION_LEAVES) {
    const title = leaf.path.length > 1 ? `\`${leaf.path[0]!}\`` : "Node";
    const rows = sections.get(title) ?? ["| option | default | meaning |", "|---|---|---|"];
    sections.set(title, [...rows, row(leaf)]);
  }
  const tables = [...sections].map(([title, rows]) => `## ${title}\n\n${rows.join("\n")}\n`);
  return [BEFORE, ...tables, AFTER].join("\n");
}

function row(leaf: OptionLeaf): string {
  return `| \`${pathOf(leaf)}\` | ${showOption(leaf, leaf.fallback) || "none"} | ${leaf.info.description} |`;
}
