/** `kvorum certs`: certificates for clusters that have no certificate authority of their own. */
import { copyFileSync, existsSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import type { Command } from "commander";
import { NODE_NAME } from "../../../io/transport/tls-sockets.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError } from "../../shared/failure.ts";
import { addHelp, command } from "../../shared/help.ts";
import { typedPath } from "../../shared/input/text-file.ts";
import { okLine } from "../../shared/text/output.ts";
import type { Issued } from "./certificate.ts";
import { authorityIn, DIRECTORY_OPTION, issueNode, newAuthority, writePair } from "./directory.ts";
import { defineRotation } from "./rotate.ts";

interface DevFlags {
  readonly name: string;
  readonly host?: readonly string[];
}

const LOCAL = ["localhost", "127.0.0.1", "::1"];
const HOST = /^[A-Za-z0-9.-]{1,253}$/;

export function defineCerts(certs: Command, context: CliContext): void {
  addHelp(certs, [
    ["kvorum certs dev", "one certificate for all nodes of this machine"],
    ["kvorum certs issue n1=10.0.0.1 n2=10.0.0.2", "a directory for each machine, to copy there"],
  ]);
  defineIssue(certs, context);
  defineRotation(certs, context);
  const dev = command(certs, "dev [directory]")
    .description(
      "Issue a certificate for the nodes of this machine, from the authority in the directory, which is made if there is none.",
    )
    .option("--name <name>", "name of the files: NAME.crt and NAME.key", "node")
    .option(
      "--host <host>",
      "host name or address by which clients reach the node, besides localhost; may be given several times",
      (text: string, before: string[] | undefined) => [...(before ?? []), text],
    )
    .action((directory: string | undefined, flags: DevFlags) =>
      make(typedPath(directory ?? "kvorum-certs"), flags, context),
    );
  addHelp(
    dev,
    [
      ["kvorum certs dev", "one certificate for all nodes of this machine"],
      ["kvorum certs dev certs --host n1.lan", "clients on other machines call it n1.lan"],
    ],
    "Nodes trust each other only if one authority issued all their certificates. For several machines use\n" +
      "`kvorum certs issue` on one of them.",
  );
}

const NODE = /^([A-Za-z0-9][A-Za-z0-9._-]{0,62})=(.+)$/;

function defineIssue(certs: Command, context: CliContext): void {
  const issue = command(certs, "issue <node...>")
    .description(
      "Issue a certificate for each node, from one authority, which is made if the directory has none. Run it on one machine.",
    )
    .option(...DIRECTORY_OPTION)
    .action((nodes: readonly string[], flags: { readonly directory: string }) =>
      issueAll(typedPath(flags.directory), nodes, context),
    );
  addHelp(
    issue,
    [
      ["kvorum certs issue n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3", "for a cluster of three machines"],
      ["kvorum certs issue n4=10.0.0.4,n4.lan", "later, for one more, with two names"],
    ],
    [
      "A node is given as NAME=HOST[,HOST...]: the host names and addresses by which clients reach it. The directory",
      "NAME then holds all that this node needs: node.crt, node.key and ca.crt. Clients need ca.crt only.",
      "ca.key can make certificates for any node: keep it away from the nodes, and where only you can read it.",
    ].join("\n"),
  );
}

async function issueAll(directory: string, texts: readonly string[], context: CliContext): Promise<void> {
  const nodes = texts.map((text) => {
    const [, name, hosts] = NODE.exec(text) ?? [];
    if (name === undefined || hosts === undefined)
      throw new CliError(`"${text}" is not NAME=HOST[,HOST...]`, "Write n1=10.0.0.1, for example.");
    return {
      own: join(directory, name),
      name,
      hosts: checkedHosts(hosts.split(",")).filter((host) => !LOCAL.includes(host)),
    };
  });
  const twice = nodes.find(({ name }, i) => nodes.findIndex((other) => other.name === name) !== i);
  if (twice !== undefined)
    throw new CliError(`${twice.name} is named twice`, "Give all its hosts at once: NAME=HOST,HOST.");
  // Check all nodes first, so that a failure creates nothing.
  for (const { own } of nodes)
    refuseExisting(
      join(own, "node.crt"),
      `A replacement with the same hosts can use it. To renew it or change its hosts, delete ${own} and repeat this.`,
    );
  const { style, stdout } = context;
  const authority = await openAuthority(directory, context);
  for (const { own, name, hosts } of nodes) {
    writePair(own, "node", await issueNode(name, [NODE_NAME, ...LOCAL, ...hosts], authority));
    copyFileSync(join(directory, "ca.crt"), join(own, "ca.crt"));
    stdout.write(okLine(style, `${own} for ${[...LOCAL, ...hosts].join(", ")}`));
  }
  stdout.write(
    [
      "",
      `Copy each directory to its machine, and keep ${join(directory, "ca.key")} here. Then, in that directory:`,
      "",
      "  kvorum serve --tls-cert node.crt --tls-key node.key --tls-ca ca.crt ...",
      "",
    ].join("\n"),
  );
}

function checkedHosts(hosts: readonly string[]): readonly string[] {
  const wildcard = hosts.find((text) => text === "0.0.0.0" || text === "::");
  if (wildcard !== undefined)
    throw new CliError(
      `${wildcard} is an address to listen on, not one to connect to`,
      "Give the address by which others reach the node, as in its --advertise-host.",
    );
  const wrong = hosts.find((text) => !HOST.test(text) && (isIP(text) === 0 || text.includes("%")));
  if (wrong === undefined) return hosts;
  throw new CliError(`"${wrong}" is not a host`, "Give a host name or an IP address, without a port.");
}

function refuseExisting(file: string, advice: string): void {
  if (existsSync(file)) throw new CliError(`${file} exists already`, advice);
}

async function make(directory: string, { name, host = [] }: DevFlags, context: CliContext): Promise<void> {
  const hosts = [...LOCAL, ...checkedHosts(host)];
  const file = (suffix: string): string => join(directory, suffix);
  refuseExisting(file(`${name}.crt`), "Delete it first, or choose another --name or directory.");
  const authority = await openAuthority(directory, context);
  writePair(directory, name, await issueNode(name, [NODE_NAME, ...hosts], authority));
  context.stdout.write(
    [
      `${context.style.green("ok")}  ${file(`${name}.crt`)} for ${hosts.join(", ")}`,
      "",
      `  kvorum serve --tls-cert ${file(`${name}.crt`)} --tls-key ${file(`${name}.key`)} --tls-ca ${file("ca.crt")}`,
      `  kvorum status --ca ${file("ca.crt")}`,
      "",
    ].join("\n"),
  );
}

/** Says so if it makes one: in the wrong directory, that yields certificates which the cluster refuses. */
async function openAuthority(directory: string, { stdout, style }: CliContext): Promise<Issued> {
  if (!existsSync(join(directory, "ca.crt"))) {
    writePair(directory, "ca", await newAuthority());
    stdout.write(
      okLine(style, `made a new authority in ${directory}`) +
        "    An existing cluster will not trust it. For such a cluster, name its authority's directory instead.\n",
    );
  }
  const authority = authorityIn(directory);
  const { validTo } = authority.certificate;
  if (Date.parse(validTo) > Date.now()) return authority;
  throw new CliError(
    `the authority in ${directory} was valid until ${validTo}`,
    "Replace it: see `kvorum certs rotate --help`.",
  );
}
