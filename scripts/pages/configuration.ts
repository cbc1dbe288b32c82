/** `docs/reference/configuration.md`: how options are written, and a list of all of them. */
import { showOption } from "../../src/cli/shared/options/explain.ts";
import { pathOf } from "../../src/cli/shared/options/names.ts";
import { wrap } from "../../src/cli/shared/text/wrap.ts";
import { OPTION_LEAVES, type OptionLeaf } from "../../src/server/options/table.ts";

const BEFORE = `# Configuration

<!-- Written by \`npm run generate\` from scripts/pages/configuration.ts and src/server/options/table.ts. -->

Give an option of \`kvorum serve\` as a flag, in the environment, or in a YAML file
(\`--config\` or \`KVORUM_CONFIG\`), in this order of precedence. \`limits.maxConnections\`, nested in the file,
is the flag \`--limits-max-connections\` and the variable \`KVORUM_LIMITS_MAX_CONNECTIONS\`.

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

\`kvorum serve --explain-config\` prints each value, its source and what is accepted, without starting a node. A node reads
its options only when it starts, but [settings of the cluster](../operating/clusters.md#changing-settings) override some.
The defaults are in parentheses.
`;

const AFTER = `## How values are written

Values are written the same way in flags, environment variables and the YAML file, and for every \`kvorum\` command. Case
matters only in names and paths. An ambiguous value is refused, with a message that shows the possible spellings.

| value | accepted | refused |
|---|---|---|
| number | \`20000\`, \`20_000\`, \`2e4\` | \`20.000\`, \`20,000\` (20 or 20000?), \`0644\` (octal?) |
| duration | \`750ms\`, \`5s\`, \`1.5 sec\`, \`1min\`, \`1m30s\`, \`2h\`, \`PT5S\` | \`600\` (s or ms?), \`1M\` (months?), \`1.500s\`, \`1,5s\` |
| size | \`1048576\`, \`64MB\`, \`64 MiB\`, \`64m\` | \`1.000 MB\` |
| switch | \`true\`, \`yes\`, \`on\`, \`1\`; \`false\`, \`no\`, \`off\`, \`0\` | |
| address | \`host:port\`, \`[::1]:7412\`, \`tcp://host:7412\` | \`::1:7412\` |

- Every duration except 0 needs a unit, unless it is a number in JavaScript. Sizes are binary, so 1 KB is 1024 bytes.
- A list is separated by commas, semicolons or white space. In YAML, \`initial\` can also map names to addresses.
- A path may begin with \`~\` or \`$HOME\`, but have no other variable.
- An empty variable counts as not set, except for the key of backups. White space and quotes around a value are stripped,
  except in \`KVORUM_PASSWORD\`. A misspelt \`KVORUM_\` variable is refused, and other unknown ones get a warning.
- Text must be UTF-8, without zero bytes. Convert the UTF-16 of Windows PowerShell 5 with
  \`(Get-Content FILE) | Set-Content -Encoding utf8 FILE\`.
- Of a repeated setting, such as \`--timeout\`, the last value counts. A flag that selects data, nodes or roles never loses
  a value: the command uses all, or does nothing and exits with 2.

## Which cluster a command talks to

\`KVORUM_URL\`, or \`--url\` (\`--address\`) after the command's name, lists the Redis or HTTP ports of some nodes, as in
\`kvorum://ada:secret@10.0.0.5:7410,10.0.0.6:7410\`. \`kvorums://\`, \`rediss://\` and \`https://\` mean TLS, as does \`--ca\` for an
address without a scheme. \`KVORUM_ADDRESS\` may name the same cluster's Redis port. Only if you name no cluster do commands
use that of \`kvorum dev\`.

Where it is unclear which cluster is meant, a command does nothing and exits with 2:

- \`--url\` is empty, or given twice with different values.
- Data looks like such a flag. End the flags first, as in \`kvorum exec --url ADDRESS -- rpush options --url\`.
- \`KVORUM_URL\` and \`KVORUM_ADDRESS\` lead to different clusters, or only one of them answers.
- Only a misspelt variable is set, such as \`KVORUM_URI\`.
- The address names a database other than 0.
`;

export function configurationPage(): string {
  const sections = new Map<string, string[]>();
  for (const leaf of OPTION_LEAVES) {
    const title = leaf.path.length > 1 ? `\`${leaf.path[0]!}\`` : "Node";
    sections.set(title, [...(sections.get(title) ?? []), item(leaf)]);
  }
  const lists = [...sections].map(([title, items]) => `## ${title}\n\n${items.join("\n")}\n`);
  return [BEFORE, ...lists, AFTER].join("\n");
}

/** Lines have 110 columns, of which the list's indentation takes two. */
const ITEM_COLUMNS = 108;

function item(leaf: OptionLeaf): string {
  const fallback = showOption(leaf, leaf.fallback) || "none";
  const text = `**\`${pathOf(leaf)}\`** (${fallback}). ${leaf.info.description}`;
  return `- ${wrap(text, ITEM_COLUMNS).join("\n  ")}`;
}
