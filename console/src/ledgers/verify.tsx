/** Ledger verification: a replica recomputes its hashes, and the typed client's code checks proofs here. */
import { type ReactNode, useEffect, useMemo, useState } from "react";
import { verifyReceipt } from "../../../src/client/ledger/receipts.ts";
import { headText, parseHead, verifyConsistency } from "../../../src/api/types/ledger/verify.ts";
import { call, useApi } from "../api/index.ts";
import { asking, Block, type Keyed, lineOf, Lookup } from "../listing/index.ts";
import {
  Button,
  Card,
  Dialog,
  Facts,
  formatCount,
  formatTime,
  Loaded,
  Notice,
  plural,
  type Tone,
} from "../ui/index.ts";

type At = Keyed["at"];
type Finding = readonly [tone: Tone, sentence: string];

async function recompute(at: At, signal: AbortSignal, tell: (progress: Finding) => void): Promise<Finding> {
  for (let from = 0; ;) {
    const input = asking(at, { from: String(from) });
    const { state, index, size, problem } = await call(
      "GET /v1/keyspaces/{keyspace}/ledgers/{key}/verify",
      input,
      signal,
    );
    if (state === "ok")
      return ["good", `One replica has recomputed ${plural(size, "entry", "entries")}: all hashes fit.`];
    if (state === "damaged")
      return [
        "bad",
        `Entry ${index} is damaged: ${problem}. Compare the replicas with kvorum ledger verify.`,
      ];
    tell(["info", `Checked ${formatCount(index)} of ${plural(size, "entry", "entries")}…`]);
    from = index;
  }
}

async function compare(at: At, text: string, signal: AbortSignal): Promise<Finding> {
  const kept = parseHead(text);
  if (kept === null) return ["warn", "A head is written SIZE:ROOT, with a root of 64 hexadecimal digits."];
  const input = asking(at, { from: String(kept.size) });
  const { head, proof } = await call("GET /v1/keyspaces/{keyspace}/ledgers/{key}/consistency", input, signal);
  return verifyConsistency(kept, head, proof)
    ? [
        "good",
        `This browser has checked the proof: the present head extends yours of ${plural(kept.size, "entry", "entries")}.`,
      ]
    : [
        "bad",
        "The ledger does not extend that head: history was rewritten or cut, or the head is of another ledger.",
      ];
}

export function Verification({ at }: { readonly at: At }): ReactNode {
  const [finding, setFinding] = useState<Finding | null>(null);
  const [running, setRunning] = useState<AbortController | null>(null);
  useEffect(() => () => running?.abort(), [running]);
  const end = (last: Finding | null): void => {
    setFinding(last);
    setRunning(null);
  };
  const start = async (check: (signal: AbortSignal) => Promise<Finding>): Promise<void> => {
    const controller = new AbortController();
    setRunning(controller);
    setFinding(["info", "Checking…"]);
    const found = await check(controller.signal).catch((error: Error): Finding => [
      "warn",
      `The check did not finish. ${error.message}`,
    ]);
    if (!controller.signal.aborted) end(found);
  };
  return (
    <Card
      title="Verify"
      description="Recomputing finds damage. Only a head that you have kept elsewhere reveals a rewritten history."
    >
      <div className="heading">
        <Button
          onPress={() => (running ? end(null) : void start((signal) => recompute(at, signal, setFinding)))}
        >
          {running ? "Stop" : "Recompute all hashes"}
        </Button>
        <Lookup
          label="Earlier head"
          action="Compare"
          onSubmit={(text) => void start((signal) => compare(at, text, signal))}
        />
      </div>
      {finding && <Notice tone={finding[0]}>{finding[1]}</Notice>}
    </Card>
  );
}

interface EntryProps {
  readonly at: At;
  readonly index: string;
  readonly close: () => void;
}

export function EntryDialog({ at, index, close }: EntryProps): ReactNode {
  const query = useApi("GET /v1/keyspaces/{keyspace}/ledgers/{key}/entries/{index}", {
    ...at,
    params: { ...at.params, index },
  });
  const { data } = query;
  const holds = useMemo(() => data?.index === Number(index) && verifyReceipt(data, data.head), [data, index]);
  return (
    <Dialog title={`Entry ${lineOf(index)}`} onClose={close}>
      <Loaded query={query}>
        {(receipt) => (
          <>
            <Notice
              tone={holds ? "good" : "bad"}
              title={holds ? "The proof holds" : "The proof does not hold"}
            >
              This browser has hashed the entry: it {holds ? "is" : "is not"} among those that the head below
              stands for.
            </Notice>
            <Block title="Data" value={receipt.data} />
            <Facts
              items={{
                Time: formatTime(receipt.time),
                Hash: <code>{receipt.hash}</code>,
                Head: <code>{headText(receipt.head)}</code>,
              }}
            />
          </>
        )}
      </Loaded>
    </Dialog>
  );
}
