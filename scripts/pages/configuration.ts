/** `docs/reference/configuration.md`: how options are written, and a list of all of them. */
import { showOption } from "../../src/cli/shared/options/explain.ts";
import { pathOf } from "../../src/cli/shared/options/names.ts";
import { wrap } from "../../src/cli/shared/text/wrap.ts";
import { OPTION_LEAVES, type OptionLeaf } from "../../src/server/options/table.ts";

const BEFORE = `# Configuration

<!-- Written by \`npm run generate\` from scripts/pages/configuration.ts and src/server/options/table.ts. -->

This page lists the options of \`kvorum serve\`. You can give each as a flag, in the environment, or in a YAML
file (\`--config FILE\` or \`KVORUM_CONFIG\`). Flags override the environment, which overrides the file. The three
names of an option follow from each other:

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

To check a configuration without starting a node, run \`kvorum serve --explain-config\`. It prints each option's value,
where that value came from, and which values are accepted.

A node reads its options only when it starts. Without a restart, you can replace its certificate files, and override
some options with [settings of the cluster](../operating/clusters.md#changing-settings).

The lists below give each option's default in parentheses.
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

- Every duration except 0 needs a unit. Only in JavaScript, as for \`createNode\`, is a number milliseconds.
- Sizes are always binary, so 1 KB is 1024 bytes.
- A list is separated by commas, semicolons or white space. In YAML it can also be a list, and \`initial\` can
  be a map from names to addresses.
- A relative path starts at the working directory, and a leading \`~\` or \`$HOME\` stands for the home directory. A path is
  refused if it contains any other variable, is a URL, or is a Windows path on a system other than Windows.
- An empty environment variable counts as not set. The exception is the key that encrypts backups, where an empty value
  is an error.
- White space and quotes around a value are stripped, except in \`KVORUM_PASSWORD\`.
- A variable that looks like a misspelt option (\`KVORUM_RESPPORT\`) is refused. Other unknown \`KVORUM_\`
  variables are ignored with a warning, and so are those that Kubernetes sets for a Service named \`kvorum\`.
- Text in files and on standard input must be UTF-8, with or without a byte-order mark. Lines may end with LF or CRLF.
  Other text is refused with its line number, and so is a zero byte. In Windows PowerShell 5, \`>\` writes UTF-16.
  Convert such a file with \`(Get-Content FILE) | Set-Content -Encoding utf8 FILE\`.

## Repeated flags

If you repeat a setting, such as \`--timeout\`, the bound of a range or the workload of a test, the last value counts. A flag
that selects data, nodes or roles never loses a value. Either the command uses all of them, as with
\`kvorum backup --keyspace\`, or it does nothing and exits with 2, as with \`kvorum export --match\`.

## Which cluster a command talks to

The environment variable \`KVORUM_URL\` names the cluster for every command, the shell, \`kvorum bench\` and the examples.
Set it to the address of any node's Redis or HTTP port, or to several addresses separated by commas. These are all
valid:

    127.0.0.1:7410
    kvorum://ada:secret@10.0.0.5:7410,10.0.0.6:7410
    https://n1.lan:7411
    redis://127.0.0.1:7410

\`kvorums://\`, \`rediss://\` and \`https://\` mean TLS. An address without a scheme uses TLS if \`--ca\` or
\`KVORUM_CA\` is given.

To override \`KVORUM_URL\` for one command, pass \`--url\` or its synonym \`--address\` (\`-a\`) after the command's name.
With \`kvorum exec\`, put the flag before the Redis command that you send. \`KVORUM_ADDRESS\` may name the Redis port of
the same cluster, for the commands that use it.

Where it is unclear which cluster is meant, a command does nothing and exits with 2:

- \`--url\` is empty, or given twice with different values.
- A key or a value looks like a flag that names a cluster, as in \`kvorum exec del a --url ADDRESS\`. To send such a
  word as data, name the cluster and end the flags: \`kvorum exec --url ADDRESS -- rpush options --url\`.
- \`KVORUM_URL\` and \`KVORUM_ADDRESS\` lead to different clusters, or only one of them answers.
- Only a misspelt variable is set, such as \`KVORUM_URI\`.
- The address names a database other than 0, as in \`redis://127.0.0.1:7410/3\`.

If you name no cluster, commands use the local cluster of \`kvorum dev\`. If you name a cluster and it does not answer,
they fail instead of falling back to the local one.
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
