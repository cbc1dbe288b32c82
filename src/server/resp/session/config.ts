/** CONFIG: answers the queries that clients send on connect with this node's actual values. */
import type { SettingChange } from "../../../api/settings.ts";
import { Failure, MapReply, OK, type Reply } from "../../../core/reply.ts";
import { compileGlob, refuseGlobs } from "../../../data/engine/arguments/glob.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { SYNTAX_ERROR } from "../../../data/engine/failures.ts";
import { administer } from "../../security/administer.ts";
import type { RespStats } from "../endpoint.ts";
import type { Session } from "../session.ts";
import { container } from "../subcommands.ts";
import { bulk, textOf, word } from "../values.ts";
import { type Parameter, PARAMETERS } from "./parameters.ts";
import { changeSizeLimit } from "./size-limit.ts";

type Wanted = ReadonlyMap<string, readonly [Parameter, string]>;

/** Whether the catalog stores one of the parameters. */
const namesStored = (args: Args): boolean =>
  args.some((arg) => {
    const parameter = PARAMETERS.get(word(arg).toLowerCase());
    return (parameter?.limit ?? parameter?.setting) !== undefined;
  });

export const CONFIG = container(
  {
    name: "config",
    group: "server",
    since: "2.0.0",
    summary: "Reads and changes this node's settings",
  },
  {
    get: {
      arity: -3,
      help: ["GET <pattern> [<pattern> ...]", "Reads settings by name; *, ? and [] are wildcards."],
      run: getParameters,
      // So that it follows a CONFIG SET of the same pipeline.
      ordered: {
        takes: namesStored,
        start: (session, args, done, database) => done(getParameters(session, args, database)),
      },
    },
    set: {
      arity: -4,
      admin: true,
      help: [
        "SET <directive> <value> [<directive> <value> ...]",
        "Changes settings of this node until it stops, or the size limit and notifications for good.",
      ],
      run: setParameters,
      ordered: { takes: namesStored, start: setStored },
    },
    resetstat: {
      arity: 2,
      admin: true,
      help: ["RESETSTAT", "Starts this node's counters from zero."],
      run({ server: { stats, shared } }) {
        for (const counter of RESET) stats[counter] = 0;
        shared.monitoring.reset();
        shared.usage.reset();
        return OK;
      },
    },
    rewrite: {
      arity: 2,
      admin: true,
      help: ["REWRITE", "Refused: there is no configuration file that Kvorum writes."],
      run: () => new Failure("ERR The server is running without a config file"),
    },
  },
);

const RESET: readonly (keyof RespStats)[] = [
  "totalConnections",
  "rejectedConnections",
  "slowClientsClosed",
  "slowSubscribersClosed",
  "idleClientsClosed",
  "protocolErrors",
  "commands",
  "errors",
  "redirects",
  "bytesIn",
  "bytesOut",
];

function getParameters(session: Session, args: Args, database = session.database): Reply {
  const refusal = refuseGlobs(args);
  if (refusal !== null) return refusal;
  const found = new Map<string, string>();
  for (const arg of args) {
    const pattern = textOf(arg).toLowerCase();
    const exact = PARAMETERS.get(pattern);
    // A name comes back as it was asked for, as some clients look it up by that.
    if (exact !== undefined) found.set(textOf(arg), exact.get(session, database));
    else if (/[*?[]/.test(pattern)) {
      const matches = compileGlob(pattern);
      for (const [name, parameter] of PARAMETERS)
        if (matches(name)) found.set(name, parameter.get(session, database));
    }
  }
  return new MapReply(Array.from(found, ([name, value]) => [bulk(name), bulk(value)] as const));
}

/** Sets all parameters or none. */
function setParameters(session: Session, args: Args): Reply {
  const wanted = checked(session, args);
  return wanted instanceof Failure ? wanted : applyHere(session, wanted);
}

function applyHere(session: Session, wanted: Wanted): Reply {
  for (const [parameter, value] of wanted.values()) parameter.apply(value, session);
  return OK;
}

/** The catalog comes first, as only it can still refuse. */
function setStored(session: Session, args: Args, done: (reply: Reply) => void, database: number): void {
  const wanted = checked(session, args);
  if (wanted instanceof Failure) return done(wanted);
  const setOthers = async (): Promise<void> => done(await setSettings(session, wanted));
  const limits = [...wanted].filter(([, [parameter]]) => parameter.limit !== undefined);
  if (limits.length === 0) return void setOthers();
  const change = Object.assign({}, ...limits.map(([, [parameter, value]]) => parameter.limit!(value)));
  return changeSizeLimit(session, database, change, (problem) =>
    problem === null ? void setOthers() : done(refused(limits[0]![0], problem)),
  );
}

async function setSettings(session: Session, wanted: Wanted): Promise<Reply> {
  const { server, access, address } = session;
  const own = new Map(wanted);
  for (const [name, [parameter, value]] of wanted) {
    if (parameter.setting === undefined) continue;
    const by = { access, address, endpoint: "resp" } as const;
    const change = parameter.setting(value);
    const result = await administer(server.node, server.security, by, change);
    if (result.ok) own.delete(name);
    else if (!canApplyHere(session, change)) return refused(name, result.message);
  }
  return applyHere(session, own);
}

/** Programs set this as they start, and must not fail because the node is starting too, or has no majority. */
const canApplyHere = ({ server, access }: Session, { name, value }: SettingChange): boolean =>
  access?.allows({ type: "everywhere", role: "admin" }) === true &&
  (server.node.catalog.settings()[name] ?? value) === value;

function checked(session: Session, args: Args): Wanted | Failure {
  if (args.length % 2 !== 0) return SYNTAX_ERROR;
  const wanted = new Map<string, readonly [Parameter, string]>();
  for (let at = 0; at < args.length; at += 2) {
    const name = textOf(args[at]!);
    const parameter = PARAMETERS.get(name.toLowerCase());
    if (parameter === undefined)
      return new Failure(`ERR Unknown option or number of arguments for CONFIG SET - '${name}'`);
    if (wanted.has(name.toLowerCase())) return refused(name, "duplicate parameter");
    wanted.set(name.toLowerCase(), [parameter, textOf(args[at + 1]!)]);
  }
  for (const [name, [parameter, value]] of wanted) {
    const problem = parameter.check(value, session);
    if (problem !== null) return refused(name, problem);
  }
  return wanted;
}

const refused = (name: string, why: string): Failure =>
  new Failure(`ERR CONFIG SET failed (possibly related to argument '${name}') - ${why}`);
