/** `kvorum user`: who may log in, and what they may do. */
import type { Command } from "commander";
import {
  CHANNEL_ROLES,
  type ChannelGrant,
  type UserLimits,
  type Grant,
  type Role,
  ROLES,
} from "../../../api/users.ts";
import { parseBytes, parseNumber } from "../../../core/text/quantities.ts";
import { describeGrants, describeLimits } from "../../../node/catalog/users.ts";
import type { UserPut } from "../../../server/security/administer.ts";
import { newSecret, tokenOf } from "../../../server/security/token.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import { addHelp, command, type ReportFlags, selector, URL_OPTION, type UrlFlag } from "../../shared/help.ts";
import type { ListedUser } from "../../shared/remote/answers.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import { administer, listUsers } from "../../shared/remote/http-client.ts";
import { newPassword } from "../../shared/remote/login.ts";
import { jsonText, okLine } from "../../shared/text/output.ts";
import { table } from "../../shared/text/table.ts";

interface GrantFlags extends UrlFlag {
  readonly grant?: readonly string[];
  readonly admin?: true;
}

type LimitFlags = UrlFlag & { readonly [Name in keyof UserLimits]?: string };

interface PasswordFlags extends UrlFlag {
  readonly newPasswordFile?: string;
}

const NEW_PASSWORD: [string, string] = [
  "--new-password-file <file>",
  "file with the user's new password (default: prompt, or the first line of standard input)",
];
const GRANT = "--grant <role:keyspace>";
const GRANT_HELP =
  "call, read, write or admin in a keyspace, or in all that match: write:carts, read:shop-*, read:*; subscribe or publish on channels: publish:news:*";
const ADMIN_HELP = "administrator of the cluster: admin in every keyspace";
const EVERYTHING: Grant = { keyspace: "*", role: "admin" };

export function defineUser(user: Command, context: CliContext): void {
  addHelp(
    user,
    [
      ["kvorum user add root --admin", "the first user; from then on a login is required"],
      ["kvorum user add ada --grant write:carts --user root", ""],
      ["kvorum user token front-end --grant 'read:*' --user root", "for programs that speak HTTP"],
    ],
    "Passwords are prompted for, or read from files and standard input, never given on the command line.",
  );
  addMaking(user, context);
  addReset(user, context);
  addRoles(user, context);
  addLimit(user, context);
  addRest(user, context);
}

function addMaking(user: Command, context: CliContext): void {
  const add = withGrants(command(user, "add <name>"))
    .description("Add a user with a password. The first user must be an administrator.")
    .option(...NEW_PASSWORD)
    .option(...URL_OPTION)
    .action(async (name: string, flags: GrantFlags & PasswordFlags) => {
      const grants = grantsOf(flags);
      const url = await urlWithout(name, flags, context);
      await send(context, url, {
        name,
        ...grants,
        password: await newPassword(name, flags.newPasswordFile, context),
      });
    });
  addHelp(add, [["kvorum user add ada --grant write:carts --grant 'read:*' --user root", ""]]);

  const token = withGrants(command(user, "token <name>"))
    .description("Add a user for a program, and print its token, which is shown only once.")
    .option(...URL_OPTION)
    .action(async (name: string, flags: GrantFlags) => {
      const grants = grantsOf(flags);
      const secret = newSecret();
      await administer(await urlWithout(name, flags, context), {
        type: "user-put",
        name,
        ...grants,
        password: secret,
      });
      context.stdout.write(`${tokenOf(name, secret)}\n`);
    });
  addHelp(
    token,
    [["kvorum user token front-end --grant 'read:*' --user root > token", ""]],
    "Authorization: Bearer TOKEN",
  );

  const password = command(user, "password <name>")
    .description("Change a user's password. Sessions with the old one have to log in again.")
    .option(...NEW_PASSWORD)
    .option(...URL_OPTION)
    .action(async (name: string, flags: PasswordFlags) => {
      const { url } = await find(name, flags, context);
      await send(context, url, { name, password: await newPassword(name, flags.newPasswordFile, context) });
    });
  addHelp(password, [["kvorum user password ada --user root", ""]]);
}

function addReset(user: Command, context: CliContext): void {
  const reset = command(user, "reset <name>")
    .description(
      "Replace an administrator's lost password. Run it on a node's machine, as the node's user or root.",
    )
    .requiredOption("--data-dir <path>", "the data directory of a running node")
    .option(...NEW_PASSWORD)
    .action(async (name: string, flags: PasswordFlags & { readonly dataDir: string }) => {
      // It loads the storage engine, which the other commands do without.
      const { resetPassword, runningDirectory } = await import("./reset-password.ts");
      const directory = runningDirectory(flags.dataDir);
      await resetPassword(directory, name, await newPassword(name, flags.newPasswordFile, context));
      context.stdout.write(okLine(context.style, `${name} has the new password in the whole cluster`));
    });
  addHelp(reset, [["kvorum user reset admin --data-dir /var/lib/kvorum", "needs no login and no restart"]]);
}

function addRoles(user: Command, context: CliContext): void {
  const grant = command(user, "grant <name> <role> <keyspace>")
    .description("Grant a user a role in a keyspace or on a channel, or in all that match a pattern.")
    .option(...URL_OPTION)
    .action(async (name: string, role: string, keyspace: string, flags: UrlFlag) => {
      const wanted = parseGrant(`${role}:${keyspace}`);
      const { url, grants, channels = [] } = await find(name, flags, context);
      if ("pattern" in wanted) {
        const kept = channels.filter((each) => each.pattern !== wanted.pattern || each.role !== role);
        await send(context, url, { name, channels: [...kept, wanted] });
        return;
      }
      // Neither of these two includes the other, so they add up. Any other role replaces the user's.
      const addsUp = (grant: Grant): boolean => [grant.role, role].sort().join() === "call,read";
      const others = grants.filter((grant) => grant.keyspace !== keyspace || addsUp(grant));
      await send(context, url, { name, grants: [...others, wanted] });
    });
  addHelp(grant, [
    ["kvorum user grant ada read 'shop-*' --user root", ""],
    ["kvorum user grant ada subscribe 'news:*' --user root", "channels: subscribe or publish"],
  ]);

  const revoke = command(user, "revoke <name> <keyspace>")
    .description("Revoke a user's grant for a keyspace, channel or pattern, as shown by `kvorum user list`.")
    .addOption(selector("--role <role>", "only this role (default: all, in keyspaces and on channels)"))
    .option(...URL_OPTION)
    .action(async (name: string, keyspace: string, flags: UrlFlag & { role?: string }) => {
      const { url, grants, channels = [] } = await find(name, flags, context);
      const stays = (pattern: string, role: string): boolean =>
        pattern !== keyspace || role !== (flags.role ?? role);
      const left = grants.filter((grant) => stays(grant.keyspace, grant.role));
      const leftChannels = channels.filter(({ pattern, role }) => stays(pattern, role));
      if (left.length === grants.length && leftChannels.length === channels.length) {
        throw new CliError(
          `${name} was ${flags.role === undefined ? "granted nothing" : `not granted ${flags.role}`} in ${keyspace}`,
          `What there is: ${describeGrants(grants, channels)}.`,
        );
      }
      await send(context, url, {
        name,
        grants: left,
        ...(channels.length > 0 && { channels: leftChannels }),
      });
    });
  addHelp(revoke, [["kvorum user revoke ada carts --user root", ""]]);
}

function addLimit(user: Command, context: CliContext): void {
  const limit = command(user, "limit <name>")
    .description("Limit a user's connections and rate at each node. Requests over the rate wait.")
    .option("--connections <count>", "open connections, or none")
    .option(
      "--requests-per-second <count>",
      "commands and calls, or none; a login or an HTTP request counts as 10",
    )
    .option("--bytes-per-second <size>", "of requests and replies together, such as 2MiB, or none")
    .option(...URL_OPTION)
    .action(async (name: string, flags: LimitFlags) => {
      const changes = [
        ...parseLimit("connections", flags, parseNumber),
        ...parseLimit("requestsPerSecond", flags, parseNumber),
        ...parseLimit("bytesPerSecond", flags, parseBytes),
      ];
      if (changes.length === 0)
        throw usage("no limit is given", "Pass --connections, --requests-per-second or --bytes-per-second.");
      const { url, limits = {} } = await find(name, flags, context);
      const all = new Map([...Object.entries(limits), ...changes]);
      await send(context, url, {
        name,
        limits: Object.fromEntries([...all].filter(([, value]) => value < Infinity)),
      });
    });
  addHelp(limit, [
    ["kvorum user limit ada --connections 50 --requests-per-second 1000 --user root", ""],
    ["kvorum user limit ada --connections none --user root", "the other limits stay"],
  ]);
}

/** No entry if the flag is absent, and Infinity for `none`. */
function parseLimit(
  field: keyof UserLimits,
  flags: LimitFlags,
  parse: (text: string) => number | null,
): [string, number][] {
  const text = flags[field];
  if (text === undefined) return [];
  if (text === "none") return [[field, Infinity]];
  const value = parse(text);
  if (value !== null && Number.isSafeInteger(value) && value > 0) return [[field, value]];
  throw usage(`"${text}" is not a limit`, "Write a whole number above zero, or none.");
}

function addRest(user: Command, context: CliContext): void {
  const list = command(user, "list")
    .description("List all users with their grants and limits.")
    .option("--json", "print JSON")
    .option(...URL_OPTION)
    .action(async (flags: ReportFlags) => {
      const { url } = await reachCurrent(flags.url, context);
      const users = await listUsers(url);
      if (flags.json === true) context.stdout.write(jsonText(users));
      else if (users.length === 0) context.stdout.write("There are no users: nobody has to log in.\n");
      else context.stdout.write(listText(users, context));
    });
  addHelp(list, [["kvorum user list --user root", ""]]);

  const remove = command(user, "delete <name>")
    .description("Delete a user. Their connections and tokens end at once.")
    .option(...URL_OPTION)
    .action(async (name: string, flags: UrlFlag) => {
      const { url } = await reachCurrent(flags.url, context);
      const detail = await administer(url, { type: "user-delete", name });
      context.stdout.write(okLine(context.style, detail));
    });
  addHelp(remove, [["kvorum user delete ada --user root", ""]]);
}

function withGrants(target: Command): Command {
  return target
    .option(GRANT, GRANT_HELP, (text: string, before: string[] | undefined) => [...(before ?? []), text])
    .option("--admin", ADMIN_HELP);
}

function grantsOf(flags: GrantFlags): Pick<UserPut, "grants" | "channels"> {
  const given = (flags.grant ?? []).map(parseGrant);
  const grants = given.filter((grant) => "keyspace" in grant);
  const channels = given.filter((grant) => "pattern" in grant);
  return {
    grants: flags.admin === true ? [EVERYTHING, ...grants] : grants,
    ...(channels.length > 0 && { channels }),
  };
}

function parseGrant(text: string): Grant | ChannelGrant {
  const onChannels = CHANNEL_ROLES.find((each) => text.startsWith(`${each}:`));
  if (onChannels !== undefined) return { pattern: text.slice(onChannels.length + 1), role: onChannels };
  const [, role, keyspace] = /^([a-z]+):([^:,\s]+)$/.exec(text) ?? [];
  if (isRole(role) && keyspace !== undefined) return { keyspace, role };
  throw usage(
    `"${text}" is not a grant`,
    `Write a role (${ROLES.join(", ")}) and a keyspace: write:carts. For channels: subscribe:news:*, publish:news:*.`,
  );
}

const isRole = (text: string | undefined): text is Role => (ROLES as readonly string[]).includes(text ?? "");

/** `add` makes new users only: a slip must not change somebody's password. */
async function urlWithout(name: string, flags: UrlFlag, context: CliContext): Promise<string> {
  const { url } = await reachCurrent(flags.url, context);
  const users = await listUsers(url);
  if (!users.some((user) => user.name === name)) return url;
  throw new CliError(
    `there is a user ${name} already`,
    "Change it with: kvorum user password, grant, revoke; or delete it first.",
  );
}

async function find(
  name: string,
  flags: UrlFlag,
  context: CliContext,
): Promise<ListedUser & { readonly url: string }> {
  const { url } = await reachCurrent(flags.url, context);
  const found = (await listUsers(url)).find((user) => user.name === name);
  if (found !== undefined) return { url, ...found };
  throw new CliError(`there is no user ${name}`, "List them with: kvorum user list");
}

async function send(context: CliContext, url: string, change: Omit<UserPut, "type">): Promise<void> {
  const detail = await administer(url, { type: "user-put", ...change });
  context.stdout.write(okLine(context.style, detail));
}

function listText(users: readonly ListedUser[], context: CliContext): string {
  const hasLimits = users.some(({ limits }) => limits !== undefined);
  const rows = users.map(({ name, grants, channels, limits }) => [
    context.style.bold(name),
    describeGrants(grants, channels),
    ...(hasLimits ? [describeLimits(limits)] : []),
  ]);
  return table(["USER", "MAY", ...(hasLimits ? ["AT EACH NODE"] : [])], rows, context.style);
}
