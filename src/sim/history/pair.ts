/** Joins every invocation with its completion. */
import { HistoryError, type HistoryEvent, type HistoryKey, type Operation, type ProcessId } from "./event.ts";

/**
 * Completed in place: copies made by `{ ...operation, more }` would each get their own hidden class and slow
 * every checker.
 */
type OpenOperation = { -readonly [Field in keyof Operation]: Operation[Field] };

/**
 * The operations of a history in the order of their invocations. An invocation that the history never
 * completes is an `info`: nobody knows what became of it.
 *
 * @throws HistoryError for an empty history, time that goes back, a completion without its invocation, a
 * completion of another operation than the open one, and a second invocation while one is open. `lines`:
 * where each event stands, if not one after the other.
 */
export function pairOperations(
  events: readonly HistoryEvent[],
  lines?: readonly number[],
): readonly Operation[] {
  if (events.length === 0) throw new HistoryError(0, "the history is empty: there is nothing to check");
  const operations: OpenOperation[] = [];
  const open = new Map<ProcessId, number>();
  let time = -Infinity;
  events.forEach((event, index) => {
    const line = lines?.[index] ?? index + 1;
    if (event.time < time) {
      throw new HistoryError(line, `time goes back from ${time} to ${event.time}`);
    }
    time = event.time;
    const at = open.get(event.process);
    if (event.type === "invoke") {
      if (at !== undefined) {
        throw new HistoryError(
          line,
          `process ${JSON.stringify(event.process)} invokes ${event.f} while its ${operations[at]!.f} of line ` +
            `${operations[at]!.call} is still open`,
        );
      }
      open.set(event.process, operations.length);
      operations.push(invocation(event, line));
      return;
    }
    if (at === undefined) {
      throw new HistoryError(
        line,
        `process ${JSON.stringify(event.process)} completes ${event.f} without having invoked it`,
      );
    }
    const invoked = operations[at]!;
    if (invoked.f !== event.f || (event.key !== null && invoked.key !== event.key)) {
      throw new HistoryError(
        line,
        `completes ${event.f} of key ${JSON.stringify(event.key)}, but the open operation of process ` +
          `${JSON.stringify(event.process)} is ${invoked.f} of key ${JSON.stringify(invoked.key)} (line ${invoked.call})` +
          (looksAlike(event.key, invoked.key)
            ? "; they look alike, and are different Unicode (NFC, NFD)"
            : ""),
      );
    }
    open.delete(event.process);
    complete(invoked, event, line);
  });
  return operations;
}

const looksAlike = (a: HistoryKey, b: HistoryKey): boolean =>
  a !== b && typeof a === "string" && typeof b === "string" && a.normalize() === b.normalize();

function invocation(event: HistoryEvent, line: number): OpenOperation {
  const operation: OpenOperation = {
    process: event.process,
    f: event.f,
    key: event.key,
    input: event.value,
    output: null,
    invoked: event.time,
    completed: Infinity,
    outcome: "info",
    call: line,
    return: Infinity,
    session: event.session ?? event.process,
  };
  if (event.node !== undefined) operation.node = event.node;
  return operation;
}

function complete(operation: OpenOperation, event: HistoryEvent, line: number): void {
  if (event.node !== undefined) operation.node = event.node;
  if (event.type === "ok") {
    if (event.version !== undefined) operation.version = event.version;
    operation.output = event.value;
    operation.return = line;
  } else if (event.error !== undefined) operation.error = event.error;
  if (event.type === "ok" || event.type === "fail") {
    operation.completed = event.time;
    operation.outcome = event.type;
  }
}
