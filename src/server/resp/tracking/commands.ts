/** The subcommands of CLIENT for client-side caching. */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { Failure, OK, type Reply, SetReply } from "../../../core/reply.ts";
import { offsetArg, optionName } from "../../../data/engine/arguments/arguments.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { quoted, SYNTAX_ERROR } from "../../../data/engine/failures.ts";
import type { Session } from "../session.ts";
import type { Subcommand } from "../subcommands.ts";
import { bulks, mapReply, word } from "../values.ts";
import { isSameUser, Tracker, type TrackingSettings } from "./tracker.ts";

const MODES = ["bcast", "optin", "optout"];
const MAX_PREFIXES = 256;
const MAX_PREFIX_BYTES = 1024;

const cannotSwitch = (what: string): string =>
  `You can't switch ${what} before disabling tracking for this client, and then re-enabling it with a different mode.`;

export const redirectOf = ({ tracker }: Session): number => tracker?.settings.redirect ?? -1;

function parseSettings(session: Session, args: Args): TrackingSettings | Failure {
  const settings: TrackingSettings = { flags: new Set(), redirect: 0, prefixes: [] };
  for (let at = 1; at < args.length; at++) {
    const name = optionName(args[at]!);
    if (name === "noloop" || MODES.includes(name)) settings.flags.add(name);
    else if ((name !== "prefix" && name !== "redirect") || ++at === args.length) return SYNTAX_ERROR;
    else if (name === "prefix") settings.prefixes.push(binaryString(args[at]!));
    else {
      if (settings.redirect !== 0)
        return new Failure("ERR A client can only redirect to a single other client");
      const id = offsetArg(args[at]!);
      if (id instanceof Failure) return id;
      const target = session.server.clients.get(id);
      if (target === undefined) {
        const where =
          session.server.node.nodes().length > 1
            ? " at this node. Connect both to one node, or use RESP3"
            : "";
        return new Failure(`ERR The client ID you want redirect to does not exist${where}`);
      }
      if (!isSameUser(session, target))
        return new Failure("NOPERM Invalidations can only be redirected to a client of the same user");
      settings.redirect = id;
    }
  }
  return settings;
}

function modeProblem({ flags, prefixes }: TrackingSettings, old: ReadonlySet<string> = flags): string | null {
  const [bcast, optin, optout] = [flags.has("bcast"), flags.has("optin"), flags.has("optout")];
  if (!bcast && prefixes.length > 0) return "PREFIX option requires BCAST mode to be enabled";
  if (old.has("bcast") !== bcast) return cannotSwitch("BCAST mode on/off");
  if (!optin && !optout) return null;
  if (bcast) return "OPTIN and OPTOUT are not compatible with BCAST";
  if (optin && optout) return "You can't specify both OPTIN mode and OPTOUT mode";
  return old.has(optin ? "optout" : "optin") ? cannotSwitch("OPTIN/OPTOUT mode") : null;
}

function prefixProblem(added: readonly string[], old: readonly string[]): string | null {
  if (added.length + old.length > MAX_PREFIXES || added.some(({ length }) => length > MAX_PREFIX_BYTES))
    return `A client can track ${MAX_PREFIXES} prefixes of up to ${MAX_PREFIX_BYTES} bytes`;
  for (const [at, prefix] of added.entries()) {
    const other = [...old, ...added.slice(at + 1)].find(
      (each) => each.startsWith(prefix) || prefix.startsWith(each),
    );
    if (other === undefined) continue;
    const which = old.includes(other) ? "an existing" : "another provided";
    return `Prefix '${quoted(prefix)}' overlaps with ${which} prefix '${quoted(other)}'. Prefixes for a single client must not overlap.`;
  }
  return null;
}

function tracking(session: Session, args: Args): Reply {
  const settings = parseSettings(session, args);
  if (settings instanceof Failure) return settings;
  const { tracker } = session;
  if (word(args[0]) === "OFF") {
    tracker?.stop();
    return OK;
  }
  if (word(args[0]) !== "ON") return SYNTAX_ERROR;
  const oldPrefixes = tracker?.settings.prefixes ?? [];
  const problem =
    modeProblem(settings, tracker?.settings.flags) ?? prefixProblem(settings.prefixes, oldPrefixes);
  if (problem !== null) return new Failure(`ERR ${problem}`);
  if (settings.flags.has("bcast") && settings.prefixes.length === 0) settings.prefixes.push("");
  settings.prefixes = [...new Set([...oldPrefixes, ...settings.prefixes])].sort();
  if (tracker === null) session.tracker = new Tracker(session, settings);
  else tracker.change(settings);
  return OK;
}

function caching({ tracker }: Session, args: Args): Reply {
  if (tracker === null)
    return new Failure(
      "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled",
    );
  const choice = word(args[0]);
  if (choice !== "YES" && choice !== "NO") return SYNTAX_ERROR;
  const mode = choice === "YES" ? "optin" : "optout";
  if (!tracker.settings.flags.has(mode))
    return new Failure(
      `ERR CLIENT CACHING ${choice} is only valid when tracking is enabled in ${mode.toUpperCase()} mode.`,
    );
  tracker.isException = true;
  return OK;
}

function flagsOf({ settings: { flags }, isException, isRedirectBroken }: Tracker): string[] {
  const all = ["on", ...MODES.filter((mode) => flags.has(mode))];
  if (isException && flags.has("optin")) all.push("caching-yes");
  if (isException && flags.has("optout")) all.push("caching-no");
  if (flags.has("noloop")) all.push("noloop");
  if (isRedirectBroken) all.push("broken_redirect");
  return all;
}

export const TRACKING_SUBCOMMANDS: Readonly<Record<string, Subcommand>> = {
  tracking: {
    arity: -3,
    help: [
      "TRACKING <ON|OFF> [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN] [OPTOUT] [NOLOOP]",
      "Reports when keys change that the client may have cached.",
    ],
    run: tracking,
  },
  caching: {
    arity: 3,
    help: ["CACHING <YES|NO>", "With OPTIN or OPTOUT: whether the next reply will be cached."],
    run: caching,
  },
  getredir: {
    arity: 2,
    help: ["GETREDIR", "Answers who gets the invalidations: 0 for this client, -1 for nobody."],
    run: redirectOf,
  },
  trackinginfo: {
    arity: 2,
    help: ["TRACKINGINFO", "Answers how this connection tracks keys."],
    run: (session) =>
      mapReply({
        flags: new SetReply(bulks(session.tracker === null ? ["off"] : flagsOf(session.tracker))),
        redirect: redirectOf(session),
        prefixes: session.tracker?.settings.prefixes.map(binaryBytes) ?? [],
      }),
  },
};
