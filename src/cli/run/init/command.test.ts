import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../shared/context.testkit.ts";

const CLIENT = { "kvorum-client": "file:../c.tgz" };

function folderWith(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-init-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return folder;
}

test("init keeps the name, the packages and the files of a folder in which Kvorum was installed", async () => {
  const dependencies = { ...CLIENT, jose: "6" };
  const before = { name: "mine", dependencies: { ...dependencies, kvorum: "file:../k.tgz" } };
  const folder = folderWith({
    "package.json": JSON.stringify(before),
    "README.md": "Mine",
    ".gitignore": ".env",
  });
  const read = (name: string): string => readFileSync(join(folder, name), "utf8");
  expect(await fakeProcess().run("init", folder)).toBe(0);
  const manifest: unknown = JSON.parse(read("package.json"));
  expect(manifest).toMatchObject({ name: "mine", dependencies, scripts: { dev: "node dev.mjs" } });
  expect(manifest).toHaveProperty("devDependencies.kvorum", "file:../k.tgz");
  expect(manifest).not.toHaveProperty("dependencies.kvorum");
  expect([read("README.md"), read(".gitignore")]).toEqual(["Mine", ".env\nnode_modules\ndist\n.kvorum\n"]);
  expect(read("server/poll.ts")).toContain("class Poll");
  expect(readdirSync(folder)).not.toContain("next");
});

test("init --next writes the same class into a project of Next.js", async () => {
  const folder = folderWith({ "package.json": JSON.stringify({ dependencies: CLIENT }) });
  expect(await fakeProcess().run("init", folder, "--next", "--kvorum", "k.tgz")).toBe(0);
  const files = readdirSync(folder, { recursive: true });
  expect(files).toEqual(expect.arrayContaining([join("server", "poll.ts"), join("app", "page.tsx")]));
  expect(files).not.toContain("vite.config.ts");
});

test.each(["named", "installed"])(
  "init takes the client from the Kvorum that is %s, not from its own",
  async (kind) => {
    const other = folderWith({
      "package.json": JSON.stringify({ dependencies: { ...CLIENT, kvorum: "file:../k.tgz" } }),
      "node_modules/kvorum/package.json": JSON.stringify({ name: "kvorum", version: "9.0.0" }),
      "node_modules/kvorum/dist/package.json": JSON.stringify({ name: "kvorum-client", version: "9.0.0" }),
    });
    const folder = kind === "named" ? folderWith({}) : other;
    const flags = kind === "named" ? ["--kvorum", relative(folder, join(other, "node_modules/kvorum"))] : [];
    expect(await fakeProcess().run("init", folder, ...flags)).toBe(0);
    expect(readdirSync(join(folder, "vendor"))).toEqual(["kvorum-client-9.0.0.tgz"]);
    expect(readFileSync(join(folder, "package.json"), "utf8")).toContain(
      '"file:vendor/kvorum-client-9.0.0.tgz"',
    );
  },
);

test("init takes a folder that pnpm has prepared, and names pnpm's commands", async () => {
  const folder = folderWith({
    "package.json": JSON.stringify({ dependencies: { kvorum: "file:vendor/k.tgz" } }),
    "pnpm-workspace.yaml": "",
    "vendor/k.tgz": "",
    "node_modules/kvorum/dist/package.json": JSON.stringify({ name: "kvorum-client", version: "9.0.0" }),
  });
  const cli = fakeProcess({ env: { npm_config_user_agent: "pnpm/10.0.0 npm/? node/v24.0.0" } });
  expect(await cli.run("init", folder)).toBe(0);
  expect(cli.out()).toContain("  pnpm install\n");
});

test("init takes a source that npm cannot install, and warns that the client is its own", async () => {
  const [folder, cli] = [folderWith({}), fakeProcess()];
  expect(await cli.run("init", folder, "--kvorum", "workspace:*")).toBe(0);
  expect(cli.err()).toContain("kvorum-client is not taken from workspace:*");
  expect(JSON.parse(readFileSync(join(folder, "package.json"), "utf8"))).toMatchObject({
    dependencies: { "kvorum-client": "file:vendor/kvorum-client" },
    devDependencies: { kvorum: "workspace:*" },
  });
  expect(readdirSync(join(folder, "vendor/kvorum-client/import"))).toContain("gateway.js");
});

test.each(["index.html", "package.json"])("init writes nothing beside an unexpected %s", async (name) => {
  const [folder, cli] = [folderWith({ [name]: "<" }), fakeProcess()];
  expect([await cli.run("init", folder), cli.err()]).toEqual([
    2,
    expect.stringContaining("Name a new folder"),
  ]);
  expect(readdirSync(folder)).toEqual([name]);
});
