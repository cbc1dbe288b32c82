/** The commands that change files on this machine. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { certificatesIn } from "../../../src/server/security/authorities.ts";
import type { Row } from "./row.testkit.ts";
import type { Stage } from "./stage.testkit.ts";

const ASKS_NO_NODE = { missingNode: "It asks no node." };

const textOf = (file: string): string => (existsSync(file) ? readFileSync(file, "utf8") : "");

/** A folder with an authority, and the certificate of n1. */
async function authorityOf(stage: Stage, name: string): Promise<string> {
  const folder = stage.folder(name);
  await stage.ok(`certs issue n1=10.0.0.1 --directory ${folder}`);
  return folder;
}

/** Whether `stem`.crt fits its key, and the authorities beside it. */
function isIssued(stem: string): boolean {
  if (!existsSync(`${stem}.crt`)) return false;
  const certificate = new X509Certificate(textOf(`${stem}.crt`));
  return (
    certificate.checkPrivateKey(createPrivateKey(textOf(`${stem}.key`))) &&
    certificatesIn(textOf(join(stem, "../ca.crt"))).some(({ publicKey }) => certificate.verify(publicKey))
  );
}

/** The directory of the one node that is left of three, which have stored a key. */
async function survivor(stage: Stage): Promise<string> {
  const cluster = await stage.otherCluster(3);
  cluster.start();
  await cluster.untilWhole();
  const node = await cluster.leaderOf("default");
  const redis = await node.connected();
  await redis.set("greeting", "hello").finally(() => redis.disconnect());
  await Promise.all(cluster.nodes.map((each) => each.signal("SIGKILL")));
  return node.directory;
}

export const FILE_ROWS: readonly Row[] = [
  {
    command: "init",
    spared: ASKS_NO_NODE,
    prepare(stage, name) {
      const folder = stage.folder(name);
      const [manifest, ignored] = [join(folder, "package.json"), join(folder, ".gitignore")];
      const dependencies = { kvorum: "file:../k.tgz", "kvorum-client": "file:../c.tgz" };
      writeFileSync(manifest, JSON.stringify({ name: "mine", dependencies }));
      return {
        args: folder,
        reads: manifest,
        writes: ignored,
        isWhole: () =>
          /"mine"[^]*dev\.mjs/.test(textOf(manifest)) &&
          textOf(join(folder, "server/poll.ts")).includes("class Poll") &&
          textOf(ignored).includes(".kvorum"),
      };
    },
  },
  {
    command: "playground",
    spared: { ...ASKS_NO_NODE, cut: "It has no input." },
    prepare(stage, name) {
      const folder = stage.folder(name);
      const page = join(folder, "index.html");
      return { args: `--out ${folder}`, writes: page, isWhole: () => textOf(page).includes("</html>") };
    },
  },
  {
    command: "certs issue",
    spared: ASKS_NO_NODE,
    async prepare(stage, name) {
      const folder = await authorityOf(stage, name);
      return {
        args: `n2=10.0.0.2 n3=10.0.0.3 --directory ${folder}`,
        reads: join(folder, "ca.crt"),
        writes: join(folder, "n3/ca.crt"),
        isWhole: () => ["n2", "n3"].every((node) => isIssued(join(folder, node, "node"))),
      };
    },
  },
  {
    command: "certs dev",
    spared: ASKS_NO_NODE,
    async prepare(stage, name) {
      const folder = await authorityOf(stage, name);
      return {
        args: folder,
        reads: join(folder, "ca.key"),
        writes: join(folder, "node.key"),
        isWhole: () => isIssued(join(folder, "node")),
      };
    },
  },
  {
    command: "certs rotate",
    spared: { missingNode: "The first step asks no node, and the later ones need nodes with TLS." },
    async prepare(stage, name) {
      const folder = await authorityOf(stage, name);
      return {
        args: `trust --directory ${folder}`,
        reads: join(folder, "n1/node.crt"),
        writes: join(folder, "next-ca.key"),
        isWhole: () =>
          ["ca.crt", "n1/ca.crt"].every((file) => certificatesIn(textOf(join(folder, file))).length === 2),
      };
    },
  },
  {
    command: "recover",
    spared: { missingNode: "Two of three are missing in each trial." },
    async prepare(stage, name) {
      const old = stage.folder(name);
      cpSync(await stage.shared(survivor), old, { recursive: true });
      const node = (await stage.otherCluster(1)).nodes[0]!;
      const [word] = /replace-\w+/.exec((await stage.run(`recover ${old}`)).text)!;
      return {
        args: `${old} --into ${node.directory} --name n1 --confirm ${word} --rehearsal`,
        reads: join(old, "identity.json"),
        writes: join(node.directory, "identity.json"),
        async isWhole() {
          if (!existsSync(node.directory)) return false;
          node.args = [];
          node.start();
          await stage.until(async () => (await node.status())?.ready === true, "the recovered node");
          const redis = await node.connected();
          return (await redis.get("greeting").finally(() => redis.disconnect())) === "hello";
        },
      };
    },
  },
];
