/** `kvorum certs`: certificates for clusters that have no certificate authority of their own. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import {
  closeSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { NODE_NAME } from "../../io/transport/tls-sockets.ts";
import {
  type Authority,
  issueAuthority,
  issueCertificate,
  type Issued,
  type Validity,
} from "../certs/certificate.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT, messageOf } from "../failure.ts";
import { addHelp, command } from "../help.ts";
import { typedPath } from "../input/text-file.ts";
import { okLine } from "../text/output.ts";

interface DevFlags {
  readonly name: string;
  readonly host?: readonly string[];
}

const AUTHORITY_DAYS = 3650;
const NODE_DAYS = 825;
/** For clocks that run behind. */
const BACKDATED_MS = 3_600_000;
const LOCAL = ["localhost", "127.0.0.1", "::1"];
const HOST = /^[A-Za-z0-9.:-]{1,253}$/;

export function defineCerts(certs: Command, context: CliContext): void {
  addHelp(certs, [
    ["kvorum certs dev", "one certificate for all nodes of this machine"],
    ["kvorum certs issue n1=10.0.0.1 n2=10.0.0.2", "a directory for each machine, to copy there"],
  ]);
  defineIssue(certs, context);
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
    .option("--directory <directory>", "where the authority is kept", "kvorum-certs")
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

function issueAll(directory: string, texts: readonly string[], context: CliContext): void {
  const nodes = texts.map((text) => {
    const [, name, hosts] = NODE.exec(text) ?? [];
    if (name === undefined || hosts === undefined)
      throw new CliError(`"${text}" is not NAME=HOST[,HOST...]`, "Write n1=10.0.0.1, for example.");
    return { own: join(directory, name), name, hosts: checkedHosts(hosts.split(",")) };
  });
  const twice = nodes.find(({ name }, i) => nodes.findIndex((other) => other.name === name) !== i);
  if (twice !== undefined)
    throw new CliError(`${twice.name} is named twice`, "Give all its hosts at once: NAME=HOST,HOST.");
  // Check all nodes first, so that a failure creates nothing.
  for (const { own } of nodes)
    refuseExisting(join(own, "node.crt"), "Delete its directory first to issue a new one.");
  const { style, stdout } = context;
  const authority = openAuthority(directory);
  for (const { own, name, hosts } of nodes) {
    mkdirSync(own, { recursive: true, mode: 0o700 });
    write(own, "node", issueCertificate(name, [NODE_NAME, ...LOCAL, ...hosts], authority, valid(NODE_DAYS)));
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
  const wrong = hosts.find((text) => !HOST.test(text));
  if (wrong === undefined) return hosts;
  throw new CliError(`"${wrong}" is not a host`, "Give a host name or an IP address, without a port.");
}

function refuseExisting(file: string, advice: string): void {
  if (existsSync(file)) throw new CliError(`${file} exists already`, advice);
}

const valid = (days: number): Validity => ({ from: new Date(Date.now() - BACKDATED_MS), days });

function make(directory: string, { name, host = [] }: DevFlags, context: CliContext): void {
  const hosts = [...LOCAL, ...checkedHosts(host)];
  const file = (suffix: string): string => join(directory, suffix);
  refuseExisting(file(`${name}.crt`), "Delete it first, or choose another --name or directory.");
  const authority = openAuthority(directory);
  write(directory, name, issueCertificate(name, [NODE_NAME, ...hosts], authority, valid(NODE_DAYS)));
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

/** The authority that is kept in the directory; a new one if there is none. */
function openAuthority(directory: string): Authority {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const certFile = join(directory, "ca.crt");
  const keyFile = join(directory, "ca.key");
  if (!existsSync(certFile)) write(directory, "ca", issueAuthority("Kvorum CA", valid(AUTHORITY_DAYS)));
  if (!existsSync(keyFile)) {
    throw new CliError(
      `${keyFile} is missing, and without it no certificate can be issued`,
      "Run this where the authority was made, and copy the new certificate here.",
    );
  }
  const { subject } = new X509Certificate(readFileSync(certFile));
  return { name: subject.replace(/^CN=/, ""), key: createPrivateKey(readFileSync(keyFile)) };
}

/** Writes both files or neither: the next run would take half a pair for an existing certificate. */
function write(directory: string, name: string, { cert, key }: Issued): void {
  const made: string[] = [];
  try {
    for (const [file, content, mode] of [
      [join(directory, `${name}.key`), key, 0o600],
      [join(directory, `${name}.crt`), cert, 0o666],
    ] as const) {
      closeSync(openSync(file, "wx", mode));
      made.push(file);
      writeFileSync(file, content);
    }
  } catch (error) {
    for (const file of made) rmSync(file);
    const message = `cannot write to ${directory}: ${messageOf(error)}`;
    throw new CliError(message, "Check the folder and its free space.", EXIT.failed, error);
  }
}
