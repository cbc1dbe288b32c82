/** `kvorum ledger verify`: of a file, of a ledger in a cluster, or of one against the other. */
import { headText, type LedgerHead } from "../../../api/types/ledger/verify.ts";
import { plural } from "../../../core/text/plural.ts";
import { TextError } from "../../../core/text/text.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError } from "../../shared/failure.ts";
import { inputName, textPieces } from "../../shared/input/text-stream.ts";
import { type Progress, withProgress } from "../../shared/progress/progress.ts";
import { oneLine } from "../../shared/text/printable.ts";
import { type CheckedFile, checkedPages, DoesNotFit, misfit, openChecked } from "./checking.ts";
import { objectsIn } from "./export-file.ts";
import type { RemoteLedger } from "./remote.ts";
import { checkReplicas, heal, type ReplicaReport } from "./replicas.ts";

interface Request {
  readonly ledger: RemoteLedger | undefined;
  readonly file: string | undefined;
  readonly trusted: readonly LedgerHead[];
  readonly json: boolean;
}

export const entriesText = (count: number): string =>
  plural(count, "entry").replace(/^\d+/, count.toLocaleString("en-US"));

/** Exports are written as UTF-8, so other bytes get a verdict. Saving the file anew could destroy evidence. */
async function* piecesOf(file: string, { stdin }: CliContext): AsyncGenerator<string, void, undefined> {
  try {
    yield* textPieces(file, stdin);
  } catch (error) {
    if (!(error instanceof CliError && error.cause instanceof TextError)) throw error;
    throw new DoesNotFit(
      `${inputName(file)}: line ${error.cause.line} is not UTF-8 text. The file was changed, ` +
        "or saved in another encoding: then save a copy of it as UTF-8",
      null,
    );
  }
}

export async function verify({ ledger, file, trusted, json }: Request, context: CliContext): Promise<void> {
  const { stdout, style } = context;
  let replicas: ReplicaReport[] = [];
  const tell = (verdict: object, ...lines: string[]): void => {
    const text = json ? [JSON.stringify({ ...verdict, replicas })] : [...replicas.map(replicaText), ...lines];
    stdout.write(text.map((line) => `${line}\n`).join(""));
  };
  try {
    const saved =
      file === undefined
        ? undefined
        : await openChecked(inputName(file), objectsIn(piecesOf(file, context)), ledger ? [] : trusted);
    let head: LedgerHead;
    let what: string;
    if (ledger === undefined) {
      let last = -1;
      for await (const { index } of saved!.entries) last = index;
      head = saved!.head;
      what = saved!.kind === "receipt" ? `entry ${last} is in the` : `${entriesText(head.size)},`;
    } else {
      head = await (saved !== undefined || trusted.length > 0 ? ledger.head() : ledger.existing());
      replicas = await checkReplicas(ledger, head.size);
      const damaged = replicas.find((replica) => replica.state === "damaged");
      if (damaged !== undefined) {
        const { message, index } = misfit(
          `${ledger.name} at ${damaged.node}`,
          damaged.index,
          damaged.problem,
        );
        tell({ ok: false, index, problem: message });
        throw new CliError(message, await heal(ledger));
      }
      await withProgress(context, (progress) => recompute(ledger, head, trusted, saved, progress));
      what = `${entriesText(head.size)},`;
    }
    const anchored = trusted.length > 0 || (ledger !== undefined && saved !== undefined);
    const note = anchored
      ? "It agrees with what you had kept."
      : "To detect a rewrite of all hashes too, keep this head elsewhere and give it as --head.";
    tell(
      { ok: true, ...head, anchored },
      `${style.green("ok")}  ${what} head ${headText(head)}`,
      style.dim(note),
    );
  } catch (error) {
    if (error instanceof DoesNotFit) tell({ ok: false, index: error.index, problem: error.message });
    throw error;
  }
}

/** A head only says that something was rewritten; the entries of a file say what. */
async function recompute(
  ledger: RemoteLedger,
  head: LedgerHead,
  trusted: readonly LedgerHead[],
  saved: CheckedFile | undefined,
  progress: Progress,
): Promise<void> {
  const next = async () => (await saved?.entries.next())?.value ?? undefined;
  let kept = await next();
  for await (const page of checkedPages(
    ledger,
    head,
    saved?.kind === "receipt" ? [saved.head, ...trusted] : trusted,
  )) {
    progress.update(`verifying ${ledger.name}`, {
      done: (page.at(-1)?.index ?? -1) + 1,
      total: head.size,
      unit: "entry",
    });
    for (const { index, hash } of page) {
      if (index !== kept?.index) continue;
      if (hash.toLowerCase() !== kept.hash.toLowerCase())
        throw misfit(ledger.name, index, "the file has another entry there");
      kept = await next();
    }
  }
  if (kept !== undefined) throw misfit(ledger.name, kept.index, "it is missing, though the file has it");
}

function replicaText(report: ReplicaReport): string {
  if (report.state === "ok") return oneLine(`${report.node}  ok  ${entriesText(report.size)}`);
  return oneLine(
    `${report.node}  ${report.state === "damaged" ? `damaged  entry ${report.index}:` : "not checked:"} ${report.problem}`,
  );
}
