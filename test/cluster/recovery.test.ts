/** The commands of docs/operating/recovery.md on real processes, with TLS and users. */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { loneNode } from "../../src/cli/admin/certs/certs.testkit.ts";
import { fakeProcess } from "../../src/cli/shared/context.testkit.ts";
import { soakTest } from "../soak.testkit.ts";
import { TestCluster, type TestNode, until } from "./cluster.testkit.ts";

const manual = readFileSync(new URL("../../docs/operating/recovery.md", import.meta.url), "utf8");
const section = manual.slice(manual.indexOf("\n## Majority lost\n"));
const [examine, preview, recover, check] = [...section.matchAll(/```sh\n([^]*?)\n```/g)].flatMap(
  ([, lines]) => lines!.split("\n"),
);

test("the manual lists the recovery commands in the order in which the soak runs them", () => {
  expect([examine, preview, recover, check]).toEqual(
    [/^kvorum /, /^kvorum recover /, /^kvorum recover .*replace-/, /^kvorum /].map((words) =>
      expect.stringMatching(words),
    ),
  );
});

soakTest("two of three nodes are lost, return after the recovery, are fenced, and join anew", async () => {
  const cluster = await TestCluster.create(3, { shards: 2 });
  onTestFinished(() => cluster.end());
  const [n1, ...lost] = cluster.nodes as [TestNode, TestNode, TestNode];
  const file = (name: string): string => join(dirname(n1.directory), name);
  for (const [name, text] of Object.entries({
    ...(await loneNode()),
    password: "a long enough password",
  }))
    writeFileSync(file(name), text, { mode: 0o600 });
  for (const node of cluster.nodes)
    node.args = [
      ...node.args,
      ...["cert", "key", "ca"].map((name) => `--tls-${name}=${file(name)}`),
      `--admin-password-file=${file("password")}`,
    ];
  const kvorum = async (line: string, at = n1) => {
    const env = {
      KVORUM_URL: `https://127.0.0.1:${at.ports.http}`,
      KVORUM_CA: file("ca"),
      KVORUM_USER: "admin",
      KVORUM_PASSWORD_FILE: file("password"),
    };
    const { run, out, err } = fakeProcess({ env });
    const code = await run(
      ...line
        .split(" ")
        .slice(1)
        .map((word) => word.replace("/var/lib/kvorum", n1.directory)),
    );
    return { code, text: out() + err() };
  };
  // Polled: after a kill, a recovery or a join, commands tell of the new state only once the nodes have noticed it.
  const says = async (line: string, expected: string, at = n1): Promise<void> => {
    await expect.poll(async () => (await kvorum(line, at)).text, { interval: 500 }).toContain(expected);
  };

  cluster.start();
  await says("kvorum set greeting hello", "OK");
  await says("kvorum get greeting", "hello");
  await says("kvorum user list", "admin");
  await n1.signal("SIGTERM");
  await says(preview!, "a majority of the old cluster still answers: n2");
  await Promise.all(lost.map((node) => node.signal("SIGKILL")));

  expect((await kvorum(examine!)).text).toContain("1 user. Log and state are intact.");
  const report = await kvorum(preview!);
  expect(report.text).toContain("Left: n1. Lost: n2 and n3.");
  const word = /replace-\w+/;
  expect(await kvorum(recover!.replace(word, word.exec(report.text)![0]))).toMatchObject({
    code: 0,
  });
  n1.start();
  await says("kvorum get greeting", "hello");
  await says(check!, "[one-replica]");
  await says(check!, "[certificate-expiring]");

  for (const node of lost) node.start();
  await until(async () => lost.every((node) => !node.isRunning), "the old nodes to stop");
  for (const node of lost) {
    expect(existsSync(join(node.directory, "fenced.json"))).toBe(true);
    renameSync(node.directory, `${node.directory}.old`);
    node.start();
  }
  await says(`${check!} --ignore certificate-expiring,node-slow,disk-low`, "Healthy");
  await n1.signal("SIGKILL");
  await says("kvorum get greeting", "hello", lost[0]);
});
