/** Mistakes whose whole verdict is checked: it must name the rule that they break. */
import { ALTERNATIVE, type Mistake } from "./mistakes.testkit.ts";

const ANY_VIEW = ["message.view !== view.number", "false"] as const;
const PERSIST_LAST = '...effects, { type: "persist", state: log }';

type Case = Mistake extends readonly [string, ...infer Rest] ? Readonly<Rest> : never;

const BY_EXERCISE: Readonly<Record<string, readonly Case[]>> = {
  "state-machine": [
    [
      "restores a late snapshot",
      /went back.*only if it is ahead/s,
      ALTERNATIVE,
      ["message.results.size <= results.size", "false"],
    ],
    [
      "restores without the number",
      /must continue from that number/,
      ALTERNATIVE,
      ["results = message.results;", "seen = message.results;"],
      ["let results", "let seen = new Map(); $&"],
      ["results.get(input.id)", "$& ?? seen.get(input.id)"],
      ["message.results.size <= results.size", "message.results.size <= Math.max(seen.size, results.size)"],
      ["< BATCH", "< Math.min(BATCH, 50)"],
    ],
  ],
  "primary-backup": [
    [
      "replies at once",
      /only when every node/,
      [
        "return begin(input.id)",
        'return [...begin(input.id), { type: "reply", id: input.id, value: log.values }]',
      ],
    ],
    [
      "waits for a majority",
      /n1 replies to r\d+\n\n.*every backup has confirmed/s,
      ["request.unconfirmed.size > 0", "request.unconfirmed.size > (id === START ? 0 : 1)"],
    ],
    [
      "stops waiting after an hour",
      /every backup has confirmed|neither a read nor a reply/,
      ALTERNATIVE,
      [
        '    if (input.type === "view")',
        "if (_now > 36e5) for (const to of view.nodes) lengths.set(to, state.log.length); $&",
      ],
    ],
    [
      "reads its own log",
      /neither a read nor a reply/,
      [
        "return begin(input.id)",
        'if (input.operation === "read") return [{ type: "reply", id: input.id, value: log.values }]; $&',
      ],
    ],
    ["sends once", /Repeat each on a timer/, ["[AGAIN, ...begin", "[...begin"]],
    [
      "counts a confirmation twice",
      /Count each backup once/,
      [
        "unconfirmed.delete(from)",
        "unconfirmed.delete(request.unconfirmed.has(from) ? from : [...request.unconfirmed][0])",
      ],
    ],
    [
      "takes any log that its primary sends",
      /neither shorten/,
      ["> 0) log = other", "> 0 || !isPrimary()) log = other"],
    ],
    [
      "appends a repeated batch again",
      /add a value to it again/,
      ALTERNATIVE,
      ["splice(message.after, message.entries.length,", "push("],
    ],
    [
      "confirms before it persists",
      /Persist the log before/,
      ['{ type: "persist", state: log }, ...effects', PERSIST_LAST],
    ],
    ["takes requests as a backup", /Only the primary decides/, ["!isPrimary() || ", ""]],
    ["forgets its log in a crash", /Persist the log before/, ["stored ?? ", ""]],
    [
      "keeps its own log as a new primary",
      /adopt the most recent log/,
      ALTERNATIVE,
      ["best!.log", "state.log"],
    ],
    [
      "adopts a log after the first answer",
      /hear all backups/,
      ALTERNATIVE,
      ["silent.length > 0", "$& && offers.size === 0"],
    ],
    [
      "accepts an older primary",
      /refuse the primary of an older view/,
      ALTERNATIVE,
      ANY_VIEW,
      ["...body, view: view.number", "...body"],
    ],
    [
      "reads what it has committed, without asking",
      /confirm its view anew/,
      ["let log", "let committed; $&"],
      [
        "if (id !== START) return",
        "if (id === START) committed = undefined; else if (!(committed?.length > request.values.length)) committed = request.values; $&",
      ],
      [
        "return begin(input.id)",
        'if (input.operation === "read" && committed) return [{ type: "reply", id: input.id, value: committed }]; $&',
      ],
    ],
    ["adopts the longest log", /length only/, ALTERNATIVE, ["b.adoptedIn - a.adoptedIn || ", ""]],
    [
      "keeps the end of an outdated log",
      /even where the two conflict/,
      ALTERNATIVE,
      ["view.number, log: [] }", "view.number, log: state.log }"],
    ],
    [
      "counts confirmations of earlier views",
      /confirmed in an earlier view/,
      ALTERNATIVE,
      ["message.view !== view.number", '$& && message.kind !== "stored"'],
    ],
  ],
  chain: [
    [
      "sends from the head to all",
      /to its successor/,
      ALTERNATIVE,
      ["view.nodes[view.nodes.indexOf(self) - 1]", "view.nodes[0] === self ? undefined : view.nodes[0]"],
    ],
    [
      "acknowledges at the head",
      /only when every node/,
      ["log.push({ id, value });", '$& return [...passOn(), { type: "reply", id }];'],
    ],
    [
      "commits before the tail",
      /only when every node/,
      [
        "neighbour(1) === undefined ? commit(log.length) :",
        'neighbour(2) === undefined ? [...commit(log.length), ...send(neighbour(1), { kind: "log", log })] :',
      ],
    ],
    [
      "shows its dirty values",
      /only as many as the tail/,
      [
        "hasCaughtUp && committed === log.length) return show(id, committed)",
        "hasCaughtUp) return show(id, log.length)",
      ],
    ],
    [
      "asks the tail, and shows all",
      /only as many as the tail/,
      ["show(message.id, message.count)", "show(message.id, log.length)"],
    ],
    [
      "shows its committed values while dirty",
      /n3 replies to r\d+: \[900\]\n\n.*cannot show its older list/,
      [" && committed === log.length", ""],
    ],
    ["sends once", /Repeat each on a timer/, ["[AGAIN, ...passOn()", "[...passOn()"]],
    [
      "always asks the tail",
      /clean node answers reads by itself/,
      ["hasCaughtUp && committed === log.length", "false"],
    ],
    ["takes any log", /neither take a value back/, ["message.log.length > log.length", "true"]],
    ["appends a repeated batch again", /add it again/, ALTERNATIVE, ["after !== log.length", "false"]],
    [
      "takes any answer of the tail",
      /only for the read that has asked/,
      [
        "dirtyReads.delete(message.id);",
        "{ const ids = [...dirtyReads]; dirtyReads.clear(); return ids.flatMap((id) => show(id, message.count)); }",
      ],
    ],
    [
      "keeps its first successor",
      /predecessor must send that again/,
      ["view.nodes[view.nodes.indexOf(self) + step]", "[1, 2, 3, 4][self - 1 + step]"],
    ],
    [
      "commits nothing as a new tail",
      /takes its place, and so commits/,
      ALTERNATIVE,
      ["view.nodes.at(-1) === self", "self === 4"],
    ],
    ["listens to a failed head", /Ignore the messages of other views/, ANY_VIEW],
    [
      "answers a query as a former tail",
      /n1 replies to r\d+: \[.*ignore a query from an earlier view/s,
      ["message.view !== view.number", '$& && message.kind !== "ask"'],
    ],
    ["serves as soon as it returns", /returns empty/, ["view.number === 1", "true"]],
    [
      "answers the dirty reads of others as soon as it returns",
      /returns empty/,
      ["return hasCaughtUp ?", "return true ?"],
    ],
    [
      "serves after its first batch",
      /returns empty/,
      ALTERNATIVE,
      ["||= log.length >= message.total", "= true"],
    ],
  ],
  lease: [
    [
      "never renews",
      /must renew/,
      ["input.from === revoked", "$& || (input.from === state.holder && now < state.until)"],
    ],
    [
      "refuses an equal token",
      /every write with the highest token/,
      ["token < state.token", "token <= state.token"],
    ],
    ["grants for ever", /must end/, ["now < state.until) return []", "state.holder) return []"]],
    ["keeps one token", /Raise the token/, ["state.token++;", ""]],
    ["writes without looking at its clock", /check its clock/, ["now < state.until ?", "state.until > 0 ?"]],
    [
      "takes the end from the grantor's clock",
      /Clocks show different times/,
      ["const { askedAt } = input.message", "const askedAt = now"],
    ],
    ["has no margin", /margin for drift/, [" - MARGIN_MS", ""]],
    [
      "has no margin on a short lease",
      /margin for drift/,
      [" - MARGIN_MS", ""],
      ["LEASE_MS = 500", "LEASE_MS = 10 * 10"],
      ["min: 100, max: 150", "min: 2 * 10, max: 2 * 10"],
    ],
    ["has half the margin", /margin for drift/, ALTERNATIVE, ["0, now + 1.12", "0, now + 1.05"]],
    ["counts from the grant", /very request/, ["input.message.askedAt + LEASE_MS", "now - 10 + LEASE_MS"]],
    [
      "counts from the grant of its latest request",
      /very request/,
      ALTERNATIVE,
      ["asked.at + LEASE_MS", "now + LEASE_MS"],
    ],
    [
      "takes any grant for its latest request's",
      /very request/,
      ALTERNATIVE,
      ["input.message.id === asked.id", "true"],
    ],
    [
      "forgets the lease in a crash",
      /forget a lease/,
      ["role(stored ??", "role((stored && { token: stored.token, until: 0 }) ??"],
    ],
    [
      "forgets its token in a crash",
      /forget a lease or a token/,
      ALTERNATIVE,
      ["if (self === 1)", "if (self === 1) token = 0; $&"],
    ],
    [
      "persists no renewal",
      /and renewal before/,
      ["if (input.from !== state.holder)", "const isNew = input.from !== state.holder; $&"],
      ["token: state.token })]", "$&.slice(isNew ? 0 : 1)"],
    ],
    ["grants before it persists", /before sending it/, ["token: state.token })]", "$&.reverse()"]],
    ["goes on renewing a revoked lease", /stop renewing/, [" || input.from === revoked", ""]],
    [
      "grants a revoked lease to its holder again",
      /was revoked.* more …\n.* are connected again\n.* more …/s,
      ["input.from === revoked", "($& && now < state.until)"],
      ["state.until = now + LEASE_MS;", "$& revoked = undefined;"],
      ["min: 100, max: 150", "min: 40, max: 40"],
    ],
    [
      "ends a revoked lease at once",
      /wait until it has ended/,
      ["revoked = state.holder", "$&, state.until = 0"],
    ],
    ["has no fence", /refuse tokens below/, ["token < state.token", "false"]],
    [
      "forgets the highest token in a crash",
      /persist its highest token/,
      ["role(stored ??", "role((self === STORE ? undefined : stored) ??"],
    ],
    [
      "delivers before it persists",
      /persist its highest token/,
      ALTERNATIVE,
      ['{ type: "persist", state: token },', ""],
      ['"deliver", value })),', '$& { type: "persist", state: token },'],
    ],
  ],
};

export const EXPLAINED: readonly Mistake[] = Object.entries(BY_EXERCISE).flatMap(([name, cases]) =>
  cases.map((each): Mistake => [name, ...each]),
);
