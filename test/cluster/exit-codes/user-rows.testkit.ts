/** The commands that change users. From the first one on, their cluster needs a login. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { AnswerAt } from "../../../src/cli/shared/remote/answers.ts";
import type { Row } from "./row.testkit.ts";
import type { Stage } from "./stage.testkit.ts";

const OLD = "the old password";
const NEW = "a password that is new";
const ANY_PASSWORD = { earlyEnd: "A shorter password is as valid." };

async function administrator(stage: Stage): Promise<string> {
  const file = join(stage.folder("passwords"), "old");
  writeFileSync(file, OLD, { mode: 0o600 });
  await stage.ok(`user add root --admin --new-password-file ${file}`);
  stage.login = { user: "root", password: OLD };
  await stage.until(async () => (await stage.request("users", undefined, null)).status === 401, "a login");
  return file;
}

type User = AnswerAt<"/v1/users">[number];

async function userOf(stage: Stage, name: string): Promise<User | undefined> {
  await stage.status();
  return (await stage.ask<AnswerAt<"/v1/users">>("users")).find((user) => user.name === name);
}

const logsIn = async (stage: Stage, user: string): Promise<boolean> =>
  (await userOf(stage, user)) !== undefined &&
  (await stage.request("status", undefined, { user, password: NEW })).ok;

/** Of a user who may read default. */
const changing = (verb: string, args: string, isDone: (user: User | undefined) => boolean): Row => ({
  command: `user ${verb}`,
  async prepare(stage, name) {
    await stage.shared(administrator);
    if (verb !== "token") await stage.ok(`user token ${name} --grant read:default`);
    return { args: `${name} ${args}`, isWhole: async () => isDone(await userOf(stage, name)) };
  },
});

const settingPassword = (verb: string, flags: (stage: Stage) => string, spared: Row["spared"] = {}): Row => ({
  command: `user ${verb}`,
  spared: { ...ANY_PASSWORD, ...spared },
  async prepare(stage, name) {
    const file = await stage.shared(administrator);
    if (verb !== "add") await stage.ok(`user add ${name} --admin --new-password-file ${file}`);
    return { args: `${name} ${flags(stage)}`, stdin: `${NEW}\n`, isWhole: () => logsIn(stage, name) };
  },
});

export const USER_ROWS: readonly Row[] = [
  settingPassword("add", () => "--admin"),
  settingPassword("password", () => ""),
  settingPassword("reset", (stage) => `--data-dir ${stage.node(1).directory}`, {
    refusal: "It leaves one request in the node's directory, and sends none.",
  }),
  changing("token", "--grant read:default", (user) => user?.grants.length === 1),
  changing("grant", "write carts", (user) => user?.grants.length === 2),
  changing("revoke", "default", (user) => user?.grants.length === 0),
  changing("limit", "--connections 5", (user) => user?.limits?.connections === 5),
  changing("delete", "", (user) => user === undefined),
];
