/** Tells from the sentences of a history's problems which checkers have found them. */

export const FUZZER = "the protocol's invariants";
export const EXCEPTION = "an exception";

const CHECKERS: readonly (readonly [RegExp, string])[] = [
  [/^story:/, "a story"],
  [/^computed:/, "computed results that equal fresh runs"],
  [/^following:/, "the moments of a backup"],
  [/disks that are promised/, "the disks of an acknowledged write"],
  [/though its stated condition holds|though others could relay/, "service while faults last"],
  [/one slow node holds up/, "service while faults last"],
  [/health does not say so|health denies it|says that it is ready/, "truthful health"],
  [/^violated: not strictly serializable/, "strict serializability"],
  [/^violated: order:/, "the order of each connection"],
  [/^violated: not conserved/, "conservation"],
  [/^transactions stay open/, "transactions that stay open"],
  [/^violated: subscribers:/, "what subscribers hear"],
  [/^fan-out:/, "the work of a turn"],
  [/^violated: jobs:/, "what becomes of jobs"],
  [/^violated: streams:/, "each entry delivered once"],
  [/^violated: pops:/, "each element popped once"],
  [/^violated: (a scan|\d+ keys were counted)/, "scans that miss nothing"],
  [/^violated: ledgers:/, "one history for each ledger"],
  [/^violated: leases:/, "what leases promise"],
  [/^damage:/, "what becomes of damaged data"],
  [/the nodes show different values/, "convergence"],
  [/were acknowledged before it began/, "reads that see every acknowledged write"],
  [/counted twice|increments of .* are lost/, "growth"],
  [/and is there again|was added to .* and is lost|and nobody has added it/, "elements"],
  [/^membership:/, "what nodes hold of each other"],
  [/^violated: watchers:/, "what watchers were told"],
  [/^violated: version \d+ of/, "one state for each version"],
  [/^violated: owners:/, "one owner for each key"],
  [/^violated: objects:/, "what objects promise"],
  [/^violated: views:/, "one committed state in each view"],
  [/^violated: visitors:/, "whose a page's things are"],
  [/^thrown: The process .* threw/, "processes that never end by an error"],
  [/is not linearizable/, "linearizability"],
  [/has two leaders in term/, "election safety"],
  [/^violated: logs of group/, "log matching"],
  [/^violated: the leader of term/, "leader completeness"],
  [/applied different entries/, "state-machine safety"],
  [/^the replicas of group/, "equal replicas"],
  [/stopped itself/, "the replica's own invariants"],
  [/^the fuzzer/, FUZZER],
  [/^the simulation broke/, EXCEPTION],
  [/^thrown/, EXCEPTION],
  [/no answer|not ready|healed|unanswered|succeed/, "liveness"],
  [/^unknown/, "a checker that cannot decide"],
  [/a session (does not|reads)|of a session|its session/, "session guarantees"],
  [/a state from before a write/, "bounded staleness"],
  [/lost|acknowledged|nobody wrote|last read/, "no lost writes"],
  [/applied \d+ times|was (issued|refused|applied)/, "exactly-once"],
  [/values that (live|expired)|gone before their time/, "expiry"],
  [/token|lock/, "mutual exclusion"],
  [/gauge|bound|limit/, "bounded memory"],
];

/** Which checker speaks in this sentence. */
function checkerOf(problem: string): string {
  return CHECKERS.find(([pattern]) => pattern.test(problem))?.[1] ?? "another";
}

export const checkersOf = (problems: readonly string[]): readonly string[] => [
  ...new Set(problems.map(checkerOf)),
];
