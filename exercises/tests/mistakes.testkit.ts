/** Wrong solutions as people write them, made from right ones by replacing text. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The mistake is made in the solution of `alternatives/`. */
export const ALTERNATIVE = "alternative";

type Edit = readonly [right: string, wrong: string] | typeof ALTERNATIVE;
export type Mistake = readonly [exercise: string, mistake: string, verdict: RegExp, ...edits: Edit[]];

export const fileOf = (name: string, folder = "solutions"): string =>
  fileURLToPath(new URL(`../${folder}/${name}.ts`, import.meta.url));

export function mistaken([name, , , ...edits]: Mistake): string {
  let source = readFileSync(
    fileOf(name, edits.includes(ALTERNATIVE) ? "tests/alternatives" : undefined),
    "utf8",
  );
  for (const [right, wrong] of edits.filter((edit) => edit !== ALTERNATIVE)) {
    if (!source.includes(right)) throw new Error(`the solution of ${name} has no ${right}`);
    source = source.replace(right, wrong);
  }
  // Every mistake is compiled in the folder of the solutions.
  return source.replaceAll("../../runner", "../runner");
}

function withConstants(factor: number, threshold: number): (source: string) => string {
  return (source) =>
    source
      .replace(/\b(min|max): ([\w.* ]+?)(?=,| })/g, `$1: ${factor} * ($2)`)
      .replace(/(LEASE_MS = )(.*);/, `$1Math.min(4_900, ${factor} * $2);`)
      .replace(/(BATCH = )\d+/, `$1${threshold}`);
}

/** A verdict must not depend on the timeouts, thresholds and batch sizes that a solution has chosen. */
export const CONSTANTS = {
  its: (source: string) => source,
  small: withConstants(0.4, 1),
  large: withConstants(5, 50),
};

const TWO_VALUES = /two values are chosen/;

export const MISTAKES: readonly Mistake[] = [
  [
    "broadcast",
    "delivers duplicates",
    /twice/,
    [
      "if (delivered.has(value)) return [];",
      'if (delivered.has(value)) return [{ type: "deliver", value }];',
    ],
  ],
  [
    "broadcast",
    "gives up after 1,000 attempts",
    /never did/,
    ["const delivered", "let attempts = 0; $&"],
    ["delivered.add(value);", "$& attempts = 0;"],
    ["values.size > 0", "$& && attempts < 1_000"],
    ["return effects", "attempts++; $&"],
  ],
  [
    "broadcast",
    "sends once",
    /never did/,
    ["  return effects;", "for (const values of unconfirmed.values()) values.clear(); return effects;"],
  ],
  [
    "broadcast",
    "leaves all sending to the first sender",
    /never did/,
    [
      "flatMap(learn)",
      'flatMap((value) => delivered.size < delivered.add(value).size ? [{ type: "deliver", value }] : [])',
    ],
  ],
  [
    "broadcast",
    "sends once, after 2.5 s",
    /never did/,
    ["min: 100, max: 100", "min: 2500, max: 2500"],
    ["  return effects;", "for (const values of unconfirmed.values()) values.clear(); $&"],
  ],
  [
    "broadcast",
    "gives up after half a minute",
    /never did/,
    ALTERNATIVE,
    ["open.missing.size === 0", "$& || open.timeout > 15_000"],
  ],
  ["broadcast", "stops at a majority", /never did/, ALTERNATIVE, ["size === 0", "size <= peers.length / 2"]],
  [
    "broadcast",
    "passes on only what the first sender sent",
    /never did/,
    ALTERNATIVE,
    ["isAnswer: false", "$&, isFirst: own.has(value)"],
    ["const known", "const own = new Set(); $&"],
    ["learn(input.value)", "own.add(input.value), $&"],
    ["const effects = learn(value)", "$&.slice(input.message.isFirst ? 0 : -1)"],
  ],
  [
    "broadcast",
    "remembers 100 values",
    /twice/,
    ["delivered.add(value);", "$& if (delivered.size > 100) delivered.delete([...delivered][0]);"],
  ],
  [
    "counter",
    "counts repeated requests",
    /gets the reply|linearizable/,
    ["state.replies[id] === undefined", "true"],
  ],
  [
    "counter",
    "forgets ids in a crash",
    /gets the reply|linearizable/,
    ["stored ?? { total: 0, replies: {} }", "{ total: 0, ...stored, replies: {} }"],
  ],
  [
    "counter",
    "repeats a reply with the new total",
    /gets the reply|linearizable/,
    ["value: state.replies[id]", "value: state.total"],
  ],
  [
    "counter",
    "remembers only the last id",
    /gets the reply|linearizable/,
    ["state.replies[id] = state.total", "state.replies = { [id]: state.total }"],
  ],
  [
    "counter",
    "ignores a repeated request",
    /never answered/,
    ["const { id, operation, value } = input;", "$& if (id in state.replies) return [];"],
  ],
  [
    "counter",
    "replies before it persists",
    /increment|linearizable/,
    ['{ type: "persist", state },', ""],
    ["state.replies[id] },", '$& { type: "persist", state },'],
  ],
  [
    "counter",
    "persists total and reply apart",
    /increment|linearizable/,
    [
      '{ type: "persist", state },',
      '{ type: "persist", state: { ...state, replies: { ...state.replies, [id]: undefined } } }, $&',
    ],
  ],
  [
    "counter",
    "takes a reply of 0 for none",
    /gets the reply/,
    ["state.replies[id] === undefined", "!state.replies[id]"],
  ],
  [
    "counter",
    "remembers 100 ids",
    /gets the reply|linearizable/,
    ["state.replies[id] = state.total;", "$& delete state.replies[Object.keys(state.replies).at(-101)];"],
  ],
  [
    "counter",
    "forgets ids after a day",
    /gets the reply/,
    ["= input;", "$& if (_now > state.at + 864e5) state.replies = {}; state.at = _now;"],
  ],
  ["counter", "keeps its state in a global", /increment|linearizable/, ["stored ??", "globalThis.kept ??="]],
  [
    "election",
    "votes twice in a term",
    /two leaders/,
    ["state.votedFor !== null && state.votedFor !== from", "false"],
  ],
  [
    "election",
    "forgets its vote in a crash",
    /two leaders/,
    ["stored ?? { term: 0, votedFor: null }", "{ term: 0, ...stored, votedFor: null }"],
  ],
  [
    "election",
    "counts a duplicated vote twice",
    /two leaders/,
    ["if (!votes.includes(from)) votes.push", "votes.push"],
  ],
  [
    "election",
    "counts votes of earlier terms",
    /two leaders/,
    ["term < state.term", 'term < state.term && kind !== "vote"'],
  ],
  ["election", "waits equally long at every node", /no node/, ["min: 150, max: 300", "min: 200, max: 200"]],
  ["election", "sends no heartbeats", /leader changes/, ['...tellAll("heartbeat"),', ""]],
  [
    "election",
    "takes turns without votes",
    /only a minority/,
    ["state.term + 1", "(Math.floor(state.term / 10) + 1) * 10 + self"],
    [
      'return [...tellAll("ask"), wait]',
      'role = "leader"; return [{ type: "leader", leader: self, epoch: state.term }, ...beat()]',
    ],
  ],
  [
    "election",
    "steps down only for another leader",
    /took over/,
    ['      role = "follower";', 'if (role !== "leader") $&'],
    ['"heartbeat") return', '$& (role = "follower"),'],
    ["term } }, wait]", 'term } }, ...(role === "leader" ? [] : [wait])]'],
  ],
  [
    "election",
    "steps down without an election timer",
    /none of it leads/,
    [
      "state.term) return []",
      'state.term) return [{ type: "send", to: from, message: { term: state.term } }]',
    ],
    ["if (term > state.term) {", '$& const led = role === "leader";'],
    ['      role = "follower";', '$& if (led && !kind) return [{ type: "cancel-timer", timer: "next" }];'],
    ['if (kind === "heartbeat")', "if (!kind) return []; $&"],
  ],
  ["election", "lets only n1 and n2 stand", /took over/, [": stand()", ": self <= 2 ? stand() : []"]],
  [
    "election",
    "votes before it persists",
    /two leaders/,
    ['{ type: "persist", state }, ...effects', '...effects, { type: "persist", state }'],
  ],
  [
    "election",
    "forgets its vote at a heartbeat",
    /two leaders/,
    ['"heartbeat") return', "$& (state.votedFor = null),"],
  ],

  ["paxos", "ignores an accepted value", TWO_VALUES, ["attempt.best = has", ""]],
  [
    "paxos",
    "accepts below a promise",
    TWO_VALUES,
    ["ballot < state.promised", 'question.kind === "prepare" && $&'],
  ],
  ["paxos", "takes the value of the last promise", TWO_VALUES, [" && has.ballot > attempt.best.ballot", ""]],
  [
    "paxos",
    "takes the value of the first promise",
    TWO_VALUES,
    ["has.ballot > attempt.best.ballot", "attempt.best.ballot === 0"],
  ],
  [
    "paxos",
    "takes the highest value",
    TWO_VALUES,
    ["has.ballot > attempt.best.ballot", "(attempt.best.ballot === 0 || has.value > attempt.best.value)"],
  ],
  ["paxos", "counts a promise twice", TWO_VALUES, ["add(from)", 'add(kind === "promise" ? {} : from)']],
  ["paxos", "counts an acceptance twice", TWO_VALUES, ["add(from)", 'add(kind === "accepted" ? {} : from)']],
  [
    "paxos",
    "counts a promise for an earlier ballot",
    TWO_VALUES,
    ["if (ballot !== attempt?.ballot", 'if (kind === "promise") ballot = attempt?.ballot ?? ballot; $&'],
  ],
  [
    "paxos",
    "counts an acceptance of an earlier ballot",
    TWO_VALUES,
    ["if (ballot !== attempt?.ballot", 'if (kind === "accepted") ballot = attempt?.ballot ?? ballot; $&'],
  ],
  [
    "paxos",
    "forgets a promise in a restart",
    TWO_VALUES,
    ["const persist", "state.promised = state.accepted?.ballot ?? 0; $&"],
  ],
  [
    "paxos",
    "forgets an accepted value in a restart",
    TWO_VALUES,
    ["const persist", "delete state.accepted; $&"],
  ],
  ["paxos", "reuses a ballot after a restart", TWO_VALUES, ["const persist", "state.counter = 0; $&"]],
  [
    "paxos",
    "answers before it persists",
    TWO_VALUES,
    ["[persist, send(from, answer(message))]", "$&.reverse()"],
  ],
  [
    "paxos",
    "accepts without promising",
    TWO_VALUES,
    ["state.promised = ballot;", 'if (question.kind === "prepare") $&'],
  ],
  [
    "paxos",
    "keeps the first value that it has accepted",
    TWO_VALUES,
    ["state.accepted = {", "state.accepted ??= {"],
  ],
  [
    "paxos",
    "reports its promise as the ballot of its value",
    TWO_VALUES,
    ["state.promised = ballot;", "if (state.accepted) state.accepted.ballot = state.promised; $&"],
  ],
  ["paxos", "shares its ballots with other proposers", TWO_VALUES, [" + self", ""]],
  [
    "paxos",
    "changes its value during the second phase",
    TWO_VALUES,
    [
      "if (ballot !== attempt?.ballot",
      "if (ballot === attempt?.ballot && has?.ballot > attempt.best.ballot) attempt.best = has; $&",
    ],
  ],
  ["paxos", "replies with its client's value", TWO_VALUES, ["map(({ id })", "map(({ id, value })"]],
  ["paxos", "never tries again", /never answered/, [", RETRY]", "]"]],
  ["paxos", "waits for all acceptors", /never answered/, ["<= nodes.length / 2", "< nodes.length"]],
  [
    "paxos",
    "replies with the ballot",
    /no client has proposed/,
    ["id, value }));", "id, value: ballot }));"],
  ],
  [
    "paxos",
    "learns from a majority of different ballots",
    TWO_VALUES,
    ALTERNATIVE,
    ["String(ballot)", "String(message.value)"],
  ],
  [
    "paxos",
    "stores no promise, and tells everybody what it accepts",
    TWO_VALUES,
    ALTERNATIVE,
    ["[store({ promised: ballot }), ", "[...(store({ promised: ballot }), []), "],
  ],
  [
    "paxos",
    "takes the lowest ballot's value",
    TWO_VALUES,
    ALTERNATIVE,
    ["compare(b.ballot, a.ballot)", "compare(a.ballot, b.ballot)"],
  ],
  [
    "raft-log",
    "votes only for a log that is both as late and as long",
    /took over/,
    [
      "(lastTerm - termAt(log.length) || lastIndex - log.length) >= 0",
      "lastTerm >= termAt(log.length) && lastIndex >= log.length",
    ],
  ],
  ["raft-log", "commits entries of earlier terms", /at position/, [" && termAt(index) === state.term", ""]],
  [
    "raft-log",
    "commits entries of earlier terms, despite its empty one",
    /at position/,
    ALTERNATIVE,
    ["log[median]?.term === state.term", "true"],
  ],
  [
    "raft-log",
    "cuts its log at each entry that it gets",
    /at position|majority|never/,
    ["log[index]?.term !== entry.term", "true"],
  ],
  [
    "raft-log",
    "votes for the longer log",
    /at position|majority|never/,
    ["lastTerm - termAt(log.length) || ", ""],
  ],
  [
    "raft-log",
    "votes for a later term or a longer log",
    /at position|majority|never/,
    ["const isUpToDate =", "$& lastIndex > log.length ||"],
  ],
  [
    "raft-log",
    "cuts its log at a late message",
    /at position|majority|never|twice/,
    ["for (const entry of", "log.length = index; $&"],
  ],
  [
    "raft-log",
    "counts answers of earlier terms",
    /at position|majority|never/,
    ["message.term < state.term", '$& && message.kind !== "accepted"'],
  ],
  [
    "raft-log",
    "takes an answer for one about its whole log",
    /at position|majority|never/,
    [
      "const { kind, index } = message;",
      'const { kind } = message, index = kind === "accepted" ? log.length : message.index;',
    ],
  ],
  [
    "raft-log",
    "replies before it commits",
    /was answered/,
    ["    return replicate();", 'return [...replicate(), { type: "reply", id: input.id }];'],
  ],
  [
    "raft-log",
    "sends before it persists",
    /at position|majority|never|two leaders/,
    ['{ type: "persist", state }, ...effects', '...effects, { type: "persist", state }'],
  ],
  [
    "raft-log",
    "accepts before it persists",
    /at position|majority|never/,
    [
      "const effects = handle(input);",
      '$& if (input.message?.kind === "append") return [...effects, { type: "persist", state }];',
    ],
  ],
  [
    "raft-log",
    "persists nothing while it leads",
    /at position|majority|never/,
    ["const effects = handle(input);", '$& if (role === "leader") return effects;'],
  ],
  [
    "raft-log",
    "forgets its vote in a crash",
    /two leaders/,
    ["const { log } = state;", "$& state.votedFor = null;"],
  ],
  [
    "raft-log",
    "waits for all followers",
    /never answered/,
    ["isMajorityWithSelf(copies)", "copies === peers.length"],
  ],
  [
    "raft-log",
    "commits with one follower of four",
    /at position|majority|never/,
    ["isMajorityWithSelf(copies)", "true"],
  ],
  [
    "raft-log",
    "keeps what matched in its last term",
    /at position|majority|never/,
    ["matchIndex: 0", "matchIndex: progress?.get(peer).matchIndex ?? 0"],
  ],
  [
    "raft-log",
    "commits entries that it has not compared",
    /at position/,
    ALTERNATIVE,
    ["Math.min(commit, index)", "Math.min(commit, last())"],
  ],
  [
    "raft-log",
    "commits past the one entry of a message, when its leader has gone back too far",
    /at position/,
    ALTERNATIVE,
    ["Math.min(commit, index)", "Math.min(commit, entry ? last() : index)"],
    ["+ 1 : index)", "+ 1 : Math.max(1, next.get(from) - 1))"],
  ],
  [
    "raft-log",
    "confirms its whole log, when its leader has gone back too far",
    /at position/,
    ALTERNATIVE,
    ["ok: true, index", "$&: entry ? last() : index"],
    ["match.get(from)! + 1 : index)", "Math.min(index, last()) + 1 : Math.max(1, next.get(from) - 1))"],
    ["match.get(peer) ?? 0", "Math.min($&, last())"],
  ],
  [
    "raft-log",
    "compares a candidate's log with its commit index",
    /at position/,
    ALTERNATIVE,
    ["message.last - last()", "message.last - commit"],
  ],
  [
    "raft-log",
    "replies for an entry that was replaced",
    /was answered/,
    ALTERNATIVE,
    ["waiting.clear();", ""],
  ],
  [
    "raft-log",
    "keeps the entries after a conflict",
    /at position|majority|never/,
    ["index, Infinity", "index, 1"],
  ],
  [
    "register",
    "does not store what it reads",
    /linearizable/,
    [
      'return begin(id, "store", newest, null)',
      'return pending.delete(id), [{ type: "reply", id, value: newest.value }]',
    ],
  ],
  [
    "register",
    "skips the write-back when the values are equal",
    /linearizable/,
    ['if (phase === "ask")', "(request.values ??= new Set()).add(version.value); $&"],
    ['if (phase === "store"', "$& || (toWrite === null && request.values.size === 1)"],
  ],
  ["register", "numbers a write by its own copy", /linearizable/, ["newest.number + 1", "own.number + 1"]],
  [
    "register",
    "lets a late message replace a newer version",
    /linearizable/,
    ["own = newer(own, message.version)", 'if (message.phase === "store") own = message.version'],
  ],
  ["register", "forgets its value in a crash", /linearizable/, ["stored ?? NONE", "NONE"]],
  ["register", "waits for all nodes", /although a majority is up/, ["<= nodes.length / 2", "< nodes.length"]],
  [
    "register",
    "returns a newer value than it has written back",
    /linearizable/,
    ['if (phase === "ask") ', ""],
  ],
  ["register", "lives on n2", /although a majority is up/, ["[self, ...peers]", "[2]"]],
  [
    "register",
    "lives on three of five nodes",
    /although a majority is up/,
    ["[self, ...peers]", "[1, 2, 3]"],
  ],
  [
    "register",
    "lives in a module's variable",
    /linearizable/,
    ["[self, ...peers]", "[self]"],
    ["let own = stored ?? NONE;", ""],
    ["export default", "let own = NONE; $&"],
  ],
  ["register", "counts a duplicated answer twice", /linearizable/, ["add(from)", "add({})"]],
  ["register", "orders writes by the clock", /linearizable/, ["newest.number + 1", "Date.now()"]],
  ["register", "orders writes by their ids", /linearizable/, ["newest.number + 1", "Number(id.slice(1))"]],
  [
    "register",
    "gives one node's concurrent writes one version",
    /linearizable/,
    ["write: id", "write: String(self)"],
  ],
  [
    "register",
    "takes a first phase's answer for the second's",
    /linearizable/,
    ["request?.phase !== phase) return [];", "!request) return []; phase = request.phase;"],
  ],
  [
    "register",
    "numbers its requests anew after a crash",
    /linearizable/,
    ["let own", "const ids = []; $&"],
    ["begin(input.id", "begin(ids.push(input.id) - 1"],
    ['"reply", id', "$&: ids[id]"],
    ["write: id", "write: ids[id]"],
  ],
  [
    "register",
    "does not wait for its write-back",
    /linearizable/,
    ['begin(id, "store", newest, null)', '[...$&, { type: "reply", id, value: newest.value }]'],
  ],
  [
    "register",
    "writes back only what its own copy lacks",
    /linearizable/,
    [
      "// A read stores",
      `if (toWrite === null && own.write === newest.write)
        return pending.delete(id), [{ type: "reply", id, value: own.value }]; $&`,
    ],
  ],
  [
    "register",
    "confirms before it persists",
    /linearizable/,
    ['{ type: "persist", state: own },', ""],
    ["version: own } },", '$& { type: "persist", state: own },'],
  ],
  [
    "set",
    "cannot add an element again",
    /lacks/,
    ["added.set(id, value)", "added.set(String(value), value)"],
  ],
  ["set", "keeps its removes to itself", /has/, ["removed: [...removed]", "removed: []"]],
  ["set", "keeps no tombstones", /has/, ["value) removed.add(tag)", "value) added.delete(tag)"]],
  [
    "set",
    "never removes another node's add",
    /every add of it was removed/,
    ["{ peers }", "{ self, peers }"],
    ["added.set(id,", "added.set(self + id,"],
    ["element === value", "$& && tag.startsWith(self)"],
  ],
  [
    "set",
    "ignores an add of what it has",
    /lacks/,
    ['operation === "add"', "$& && !elements().includes(value)"],
  ],
  [
    "set",
    "removes only one add",
    /every add of it was removed/,
    ["value) removed.add(tag);", "value && !removed.has(tag)) { removed.add(tag); break; }"],
  ],
  ["set", "tags by the clock", /lacks|has/, ["added.set(id,", "added.set(String(_now),"]],
  [
    "set",
    "gossips through n1",
    /lacks|has/,
    ["{ peers }", "{ self, peers }"],
    ["...peers", "...(self === 1 ? peers : [1])"],
  ],
  [
    "set",
    "drops tombstones after a day",
    /has/,
    ["const removed", "const since = {}; $&"],
    [
      "const message",
      `for (const tag of removed)
        if (_now - (since[tag] ??= _now) > 864e5) removed.delete(tag), added.delete(tag), delete since[tag]; $&`,
    ],
  ],
  ["set", "keeps 20 tombstones", /has/, ["removed: [...removed]", "$&.slice(-20)"]],
  ["set", "applies an add after its remove", /has/, ALTERNATIVE, [" && !removed.has(tag)", ""]],
  [
    "two-phase-commit",
    "aborts when it has waited in doubt for 20 s",
    /two outcomes/,
    [
      "const again",
      `if (!state.inDoubt.size) state.at = _now;
      if (_now > state.at + 20_000) return [
        { type: "set-timer", timer: "ask", min: 1, max: 1 },
        ...[...state.inDoubt.keys()].flatMap((transaction) => receive(0, { kind: "abort", transaction })),
      ]; $&`,
    ],
  ],
  ["two-phase-commit", "counts a duplicated yes twice", /not voted|two outcomes/, ["add(from)", "add({})"]],
  [
    "two-phase-commit",
    "always aborts",
    /nothing failed/,
    ["finish(transaction, true)", "finish(transaction, false)"],
  ],
  [
    "two-phase-commit",
    "presumes an abort while it still counts votes",
    /two outcomes/,
    ["votes === undefined", "$& || votes.has(from)"],
  ],
  [
    "two-phase-commit",
    "forgets its yes in a crash",
    /two outcomes/,
    ALTERNATIVE,
    ["const persist", "state.votes = {}; $&"],
  ],
  ["two-phase-commit", "votes before it persists", /two outcomes/, ALTERNATIVE, ['"no")]', "$&.reverse()"]],
  [
    "two-phase-commit",
    "confirms before it decides",
    /never decides/,
    ALTERNATIVE,
    ['answer("done")]', "$&.reverse()"],
  ],
  [
    "two-phase-commit",
    "tells a commit before it records it",
    /two outcomes/,
    ALTERNATIVE,
    ["return [persist, ...tell", 'if (phase === "commit") return [...tell(transaction, open), persist]; $&'],
  ],
  [
    "two-phase-commit",
    "forgets a commit after a week",
    /two outcomes/,
    ["const voting", "const since = {}; $&"],
    [
      "const again",
      "for (const old of state.committed) if (_now - (since[old] ??= _now) > 6e8) state.committed.delete(old); $&",
    ],
  ],
  ["two-phase-commit", "waits for votes for ever", /is away/, ALTERNATIVE, ["2_000", "Infinity"]],
  [
    "state-machine",
    "executes past a gap",
    /orders differ/,
    ["heldBack.set(", "executed = Math.max(executed, message.number - 1); $&"],
  ],
  [
    "state-machine",
    "numbers at every node",
    /orders differ/,
    ["send(SEQUENCER", "send(6 - peers[0] - peers[1]"],
  ],
  ["state-machine", "numbers a repeated request again", /twice/, ["results.has(id)", "false"]],
  ["state-machine", "forgets the request ids in a crash", /twice/, ["stored?.results ?? ", ""]],
  ["state-machine", "forgets its numbers in a crash", /orders differ/, ["install(stored)", ""]],
  ["state-machine", "sends before it persists", /orders differ/, ["send(to, ordered))]", "$&.reverse()"]],
  ["state-machine", "restores a late snapshot", /went back/, ["offered.executed <= executed", "false"]],
  [
    "state-machine",
    "restores without the number",
    /twice/,
    ["executed = offered.executed", "if (stored) $&"],
  ],
  ["state-machine", "catches up only at its start", /never catches up/, [", REPORT]", "]"]],
  [
    "state-machine",
    "waits to see a gap",
    /never catches up/,
    ['"progress", executed', "$&: heldBack.size ? executed : 1e9"],
  ],
  ["state-machine", "sends only states", /instead of executing/, ["peers.map", "[].map"]],
  ["state-machine", "replays the whole log", /100 of the 100/, ALTERNATIVE, ["< BATCH", "< Infinity"]],
  ["state-machine", "replies with the sequence number", /not the result/, ["results.get(id)!", "executed"]],
  ["anti-entropy", "takes any version", /the older/, ["version <= store.get(key)", "false"]],
  ["anti-entropy", "hashes only the keys", /never gets/, ["? entriesOf(at)", "$&.map(([key]) => key)"]],
  [
    "anti-entropy",
    "adds up versions as its hash",
    /never gets/,
    ALTERNATIVE,
    [" && hash([key, store.get(key)])", ""],
  ],
  ["anti-entropy", "hashes keys in their order of arrival", /budget/, [".sort((a, b) => a - b)", ""]],
  [
    "anti-entropy",
    "fills its leaves by position",
    /budget/,
    ["hash(key) %", "(places[key] ??= count++) %"],
    ["const ROOT", "let places = {}, count = 0; $&"],
  ],
  ["anti-entropy", "sends all if the roots differ", /budget/, ["LEAVES = 128", "LEAVES = 1"]],
  ["anti-entropy", "descends into equal subtrees", /budget/, ["message.hash ===", "at === ROOT && $&"]],
  [
    "anti-entropy",
    "begins below the root",
    /stores are equal/,
    ALTERNATIVE,
    ['hashesOf([""])', 'descend("")'],
  ],
  ["anti-entropy", "updates only the leaf's hash", /never gets/, ["at >= ROOT", "at === leaf"]],
  ["anti-entropy", "starts with an empty tree", /never gets/, ["of store.entries()", "of []"]],
  ["anti-entropy", "always asks the same peer", /never gets/, ["Math.random()", "0"]],
  [
    "anti-entropy",
    "stops like a rumor",
    /never gets/,
    ["const keys", "let rounds = 0; $&"],
    ["const leaf =", "rounds = 0; $&"],
    ["const to =", "if (++rounds > 50) return [NEXT_ROUND]; $&"],
  ],
];
