/**
 * Every error that a caller can meet, in one table: a code, a sentence, a hint, and whether it is
 * **definite**. Definite: the operation did not happen and never will, so it is safe to do it again.
 * Indefinite: it may have happened or may still happen; only a read, or a retry under the same session, can
 * tell.
 */
interface ErrorRow {
  readonly definite: boolean;
  /** The HTTP status code. */
  readonly status: number;
  readonly sentence: string;
  /** What to do about `sentence`. Replies that shards remember contain it, so replicas must agree on it. */
  readonly hint: string;
  /**
   * The hint for an error with its own message, where `hint` does not fit every cause of the code. Empty if
   * no hint fits them all. The code that raises the error may supply a better one.
   */
  readonly generalHint?: string;
}

const READ_THE_KEY = "Read the key to learn the outcome, or retry within a session.";
const FIND_OUT = "Find out whether it took effect before you repeat it.";

/** Every error code, with its meaning, hint and HTTP status, and whether it is definite. */
export const ERRORS = {
  "bad-request": {
    definite: true,
    status: 400,
    sentence: "The request is malformed.",
    hint: "Correct what the message names and send it again.",
  },
  "wrong-type": {
    definite: true,
    status: 409,
    sentence: "The key holds another data type than the command works on.",
    hint: "Use a command for that type, or another key.",
  },
  quarantined: {
    definite: true,
    status: 422,
    sentence: "The same request has ended or stalled a process, and is refused.",
    hint: "Do not repeat it; `kvorum quarantine` shows and releases it.",
  },
  "script-limit": {
    definite: true,
    status: 422,
    sentence: "The script went beyond one of its limits.",
    hint: "Split its work over several calls.",
  },
  "too-large": {
    definite: true,
    status: 413,
    sentence: "A key, a value or a reply exceeds its limit.",
    hint: "Split it, page through it, or raise the limit of the keyspace.",
    generalHint: "",
  },
  "cross-shard": {
    definite: true,
    status: 409,
    sentence: "The keys of an atomic operation are in different shards.",
    hint: "Give the keys a common {tag}, so that they hash to the same shard.",
  },
  conflict: {
    definite: true,
    status: 409,
    sentence: "A key that the transaction has read was changed before it could commit.",
    hint: "Read again, and repeat the transaction.",
  },
  contended: {
    definite: true,
    status: 503,
    sentence: "A key is held by a transaction over several shards that has not ended.",
    hint: "Try again; if it lasts, look for a shard without a leader (kvorum status).",
  },
  locked: {
    definite: true,
    status: 409,
    sentence: "Somebody else holds the lock.",
    hint: "Wait for it, or try again later.",
  },
  fenced: {
    definite: true,
    status: 409,
    sentence: "The lease that the request depends on has ended.",
    hint: "Stop the work that it protected: somebody else may have it now.",
  },
  "not-mine": {
    definite: true,
    status: 421,
    sentence: "The server does not own this key of the directory.",
    hint: "Send the request to the owner that the error names, or look the key up again.",
  },
  "no-server": {
    definite: true,
    status: 503,
    sentence: "No server of the directory can take the key.",
    hint: "Start one, or resume one that was drained.",
  },
  "unknown-server": {
    definite: true,
    status: 404,
    sentence: "The directory has no server of this name.",
    hint: "List them with `kvorum directory show`; a server without a name goes by its URL.",
  },
  "unknown-job": {
    definite: true,
    status: 404,
    sentence: "The queue has no job with this id.",
    hint: "A completed job is forgotten after its keep time: choose a longer one.",
    generalHint: "Check the id; a completed job is forgotten after its keep time.",
  },
  "job-dead": {
    definite: true,
    status: 409,
    sentence: "The job has used up its attempts, and is a dead letter.",
    hint: "Mend what its error names, and retry it.",
  },
  "unknown-keyspace": {
    definite: true,
    status: 404,
    sentence: "The keyspace does not exist.",
    hint: "Create it first: kvorum keyspace create NAME.",
    generalHint: "Check the name (kvorum keyspace list), or create the keyspace.",
  },
  contradiction: {
    definite: true,
    status: 409,
    sentence: "The request contradicts a guarantee of the keyspace.",
    hint: "Choose another option, or a keyspace whose protocol supports it.",
    generalHint: "",
  },
  "upgrade-pending": {
    definite: true,
    status: 409,
    sentence: "The request needs a newer version of Kvorum than a member of the cluster runs.",
    hint: "Upgrade and start every node, or remove those that are gone (kvorum node remove). End a hold with kvorum upgrade finish.",
  },
  exists: {
    definite: true,
    status: 409,
    sentence: "It already exists.",
    hint: "Choose another name, or change the existing one.",
  },
  unauthenticated: {
    definite: true,
    status: 401,
    sentence: "Not logged in, or wrong user or password.",
    hint: "Log in: AUTH user password, or HTTP basic authentication.",
    generalHint: "Log in with the name of a user and its password or token.",
  },
  forbidden: {
    definite: true,
    status: 403,
    sentence: "The user lacks the role for this.",
    hint: "Ask an administrator for the role: kvorum user grant.",
    generalHint: "If a role is missing, an administrator can grant it: kvorum user grant.",
  },
  throttled: {
    definite: true,
    status: 429,
    sentence: "Too many failed logins, or too many connections.",
    hint: "Wait a minute, then log in with the right password.",
    generalHint: "Try again in a minute.",
  },
  compacted: {
    definite: true,
    status: 410,
    sentence: "The changes after this revision are no longer kept.",
    hint: "Read the current state, and watch from the revision that the error names.",
  },
  behind: {
    definite: true,
    status: 503,
    sentence: "No reachable replica has everything that the session has seen.",
    hint: "Try again when the nodes can reach each other; a new session starts without that requirement.",
  },
  "not-leader": {
    definite: true,
    status: 503,
    sentence: "This replica is not the leader of its group.",
    hint: "Send the request to the leader; nodes do so by themselves.",
    generalHint: "Try again.",
  },
  "no-leader": {
    definite: true,
    status: 503,
    sentence: "No replica could serve the request in time.",
    hint: "Check that a majority of its nodes is up (kvorum status), then try again.",
    generalHint: "Try again; if it lasts, kvorum status shows what is missing.",
  },
  "no-quorum": {
    definite: true,
    status: 503,
    sentence: "Fewer replicas are reachable than the read or write needs.",
    hint: "Check that the shard's nodes are up (kvorum status), ask for fewer replicas, or try again.",
  },
  "wrong-shard": {
    definite: true,
    status: 503,
    sentence: "The key is not in the shard that the request was sent to.",
    hint: "Fetch the current topology and send it to the key's shard.",
  },
  overwritten: {
    definite: true,
    status: 503,
    sentence: "An entry of another leader replaced this one in the log.",
    hint: "Send the request again.",
  },
  overloaded: {
    definite: true,
    status: 503,
    sentence: "A queue is full; the request was not accepted.",
    hint: "Slow down and retry with backoff.",
    generalHint: "Try again later, or with less at once.",
  },
  "disk-full": {
    definite: true,
    status: 507,
    sentence: "The disk of the leader, or of replicas that it needs, is full; the request was not accepted.",
    hint: "Free space on those nodes or delete keys; writes resume by themselves.",
  },
  "storage-failed": {
    definite: false,
    status: 500,
    sentence: "The node's disk failed; the request may or may not have survived.",
    hint: "Read the key through another node. Replace the disk and restart the failed node.",
  },
  damaged: {
    definite: true,
    status: 500,
    sentence: "The stored records of a key contradict each other.",
    hint: "Run `kvorum verify --repair` to find and repair such keys.",
  },
  "config-change-pending": {
    definite: true,
    status: 409,
    sentence: "Another change of members or protocol is in progress.",
    hint: "Wait for it to finish and try again.",
  },
  timeout: {
    definite: false,
    status: 504,
    sentence: "The deadline passed before the outcome was known.",
    hint: READ_THE_KEY,
    generalHint: FIND_OUT,
  },
  unknown: {
    definite: false,
    status: 504,
    sentence: "The connection to the leader was lost after the request had been sent.",
    hint: READ_THE_KEY,
    generalHint: FIND_OUT,
  },
  "session-expired": {
    definite: true,
    status: 409,
    sentence:
      "The shard does not know the session: it was unused for too long, was evicted, or never existed.",
    hint: "Open another one. An earlier attempt with an unknown outcome stays unknown.",
  },
  acknowledged: {
    definite: false,
    status: 409,
    sentence: "The client has already acknowledged the reply to this request.",
    hint: "Do not send a request again once its number is acknowledged.",
  },
  "reply-forgotten": {
    definite: false,
    status: 409,
    sentence: "The request was done earlier, but its reply was too large to be kept.",
    hint: "Read the key to see the result.",
  },
  "inexact-reply": {
    definite: false,
    status: 409,
    sentence:
      "The write was done, but its result is an integer that a JavaScript number cannot hold exactly.",
    hint: "Do not send it again. With bigint such results are exact: counter({ bigint: true }), map({ codec: bigint() }).",
  },
  "idempotency-mismatch": {
    definite: true,
    status: 422,
    sentence: "The idempotency key was already used for another request.",
    hint: "Use a new key for every request, and the same one only to repeat it.",
  },
  closing: {
    definite: true,
    status: 503,
    sentence: "The node is shutting down.",
    hint: "Send the request to another node.",
  },
  internal: {
    definite: false,
    status: 500,
    sentence: "An invariant of Kvorum was violated; the replica has stopped.",
    hint: "Report it with the node's log.",
  },
  unreachable: {
    definite: true,
    status: 503,
    sentence: "No node could be reached; the request was not sent.",
    hint: "Check the addresses and that the nodes are running (kvorum status), then try again.",
    generalHint: "Try again; if it lasts, check the addresses and the nodes (kvorum status).",
  },
  aborted: {
    definite: true,
    status: 499,
    sentence: "The caller aborted the request before it could be done.",
    hint: "Send it again if it is still wanted.",
    generalHint: "",
  },
  "invalid-value": {
    definite: true,
    status: 422,
    sentence: "A value does not match the schema or codec of its keyspace.",
    hint: "Correct what the message names, or declare the keyspace with a codec that takes such values.",
    generalHint: "",
  },
  "batch-partly-refused": {
    definite: false,
    status: 409,
    sentence: "Some commands of the batch were refused; the others were done.",
    hint: "Check the results one by one.",
  },
  tampered: {
    definite: true,
    status: 409,
    sentence: "A ledger does not fit its hashes, or a head that was trusted.",
    hint: "Keep your heads and receipts, and run `kvorum ledger verify`.",
  },
  outdated: {
    definite: true,
    status: 409,
    sentence: "This program or page does not fit the release or the version of the class that runs.",
    hint: "Update the program, or reload the page.",
  },
  incompatible: {
    definite: true,
    status: 409,
    sentence: "The call is meant for another release of the object's class than the one that runs.",
    hint: "Start a server of that release or a later one, or update the caller. To remove a parameter on purpose, raise the version of the class.",
  },
  diverged: {
    definite: true,
    status: 409,
    sentence: "A copy of an object computed another effect of a call than its caller.",
    hint: "Let the method depend only on the state, its arguments and context().",
  },
  deleted: {
    definite: true,
    status: 410,
    sentence: "The object was deleted while this copy was open.",
    hint: "Open it again to begin anew, or wait until it is restored.",
  },
  "no-object": {
    definite: true,
    status: 404,
    sentence: "The object does not exist.",
    hint: "Check its name, or create it by a method that its class names in createdBy.",
  },
  nondeterministic: {
    definite: true,
    status: 422,
    sentence: "A replicated method used the clock or the random source of its process.",
    hint: "Take both from context().",
    generalHint: "",
  },
  deadlock: {
    definite: true,
    status: 409,
    sentence: "Calls of served objects wait for each other in a circle.",
    hint: "Let calls go in one direction only, or replace one of them by a job or an alarm.",
  },
} as const satisfies Record<string, ErrorRow>;

export type ErrorCode = keyof typeof ERRORS;

/** Errors specific to HTTP: a bad path, method, header or precondition. All are definite. */
export const HTTP_ERRORS = {
  "no-such-key": {
    status: 404,
    sentence: "The key does not exist.",
    hint: "Write it first.",
    generalHint: "",
  },
  unconfirmed: {
    status: 428,
    sentence: "The command is dangerous.",
    hint: 'If you mean it, send it again with "confirmed": true.',
  },
  "precondition-failed": {
    status: 412,
    sentence: "The key does not have the version that If-Match or If-None-Match asks for.",
    hint: "Read the key again, and decide with its current ETag.",
  },
  "method-threw": {
    status: 422,
    sentence: "The method of a served object threw, and left the object unchanged.",
    hint: "See what the method requires. For context().caller, call as a visitor.",
  },
  "console-read-only": {
    status: 403,
    sentence: "This console is read-only.",
    hint: "Unlock it in its top bar.",
  },
  "not-found": {
    status: 404,
    sentence: "There is no such path.",
    hint: "See /v1/docs for all routes.",
    generalHint: "",
  },
  "method-not-allowed": {
    status: 405,
    sentence: "The path does not support this method.",
    hint: "Use a method that the Allow header lists.",
  },
  "not-acceptable": {
    status: 406,
    sentence: "The value is not available in the form that Accept asks for.",
    hint: "Ask for application/octet-stream.",
  },
  "unsupported-media-type": {
    status: 415,
    sentence: "The body has a content type or encoding that the route does not take.",
    hint: "Send JSON as application/json, and bodies plain or packed with gzip, deflate or br.",
  },
  "expectation-failed": {
    status: 417,
    sentence: "Only 100-continue is supported in Expect.",
    hint: "Leave the Expect header out.",
  },
  "request-timeout": {
    status: 408,
    sentence: "The request was not received completely in time.",
    hint: "Send it again.",
  },
  "headers-too-large": {
    status: 431,
    sentence: "Path and headers exceed 64 KiB.",
    hint: "Put long keys into the body of a batch.",
  },
  "node-needed": {
    status: 409,
    sentence: "The cluster cannot spare the node at present.",
    hint: "Try again when the other nodes are up and have caught up.",
  },
  "cannot-restart": {
    status: 409,
    sentence: "The node would not start again, so it keeps running.",
    hint: "Correct what the message names; the node keeps running meanwhile.",
    generalHint: "The node keeps running.",
  },
  "forbidden-host": {
    status: 403,
    sentence: "The node is not known by the name in the Host header.",
    hint: "Call it by its IP address, or add the name to allowedHosts.",
  },
  "forbidden-origin": {
    status: 403,
    sentence: "Web pages of this origin may not use the node.",
    hint: "Call it from a program that sends no Origin header, or add the origin to corsOrigins (keyspaces only).",
  },
} as const satisfies Record<string, Omit<ErrorRow, "definite">>;

export type HttpErrorCode = keyof typeof HTTP_ERRORS;

const MAY_PASS: ReadonlySet<ErrorCode> = new Set([
  "not-leader",
  "no-leader",
  "overwritten",
  "overloaded",
  "contended",
  "disk-full",
  "closing",
  "unreachable",
]);

/** Whether the error is definite and transient: a retry, later or on another node, may succeed. */
export const mayPass = (code: ErrorCode): boolean => MAY_PASS.has(code);

/** Whether another attempt may end differently. */
export const isWorthRetrying = (code: ErrorCode): boolean => mayPass(code) || !ERRORS[code].definite;

/**
 * Whether an error had no effect. The table decides, except for a write that one replica has refused as `damaged`:
 * an intact replica may have done it, and the message says so. A command's own refusal has no code.
 */
export function isDefinite({ code, message }: { code: ErrorCode | null; message: string }): boolean {
  if (code === "damaged") return splitHint(message).text.endsWith(NOT_DONE);
  return code === null || ERRORS[code].definite;
}

/** The row's hint that applies to an error with this message; empty if there is none. */
export function hintFor(
  { sentence, hint, generalHint = hint }: Omit<ErrorRow, "definite">,
  message: string,
): string {
  return message.includes(sentence) ? hint : generalHint;
}

export const NOT_DONE = "It was not done.";
export const MAY_BE_DONE = "It may have been done.";

/**
 * An error reply of Kvorum ends with whether it was done, and then its hint. `hint` is null for any other
 * text.
 */
export function splitHint(reply: string): { readonly text: string; readonly hint: string | null } {
  const parts = /^(.* It (?:was not|may have been) done\.) ?(.*)$/s.exec(reply);
  return parts === null ? { text: reply, hint: null } : { text: parts[1]!, hint: parts[2]! };
}

/** The hint of an error whose message may be an error reply, which brings its own. */
export function hintOf(code: ErrorCode, message: string): string {
  const row = ERRORS[code];
  const { text, hint } = splitHint(message);
  // Replies that shards remember end with the row's hint whatever the cause is.
  if (hint === null || hint === row.hint) return hintFor(row, text);
  // An indefinite error may quote the refusal of one attempt, whose "try again" would have the work done
  // twice.
  return !row.definite && text.endsWith(NOT_DONE) ? hintFor(row, text) : hint;
}

/** An outcome that is an error. `message` says what was wrong and where; the table gives the rest. */
export class KvorumError extends Error {
  override readonly name = "KvorumError";
  readonly code: ErrorCode;
  readonly #hint: string | undefined;

  constructor(code: ErrorCode, detail?: string, hint?: string) {
    super(detail ?? ERRORS[code].sentence);
    this.code = code;
    this.#hint = hint;
  }

  /** True: it did not happen and never will. */
  get definite(): boolean {
    return isDefinite(this);
  }

  /** What to do about it; empty where the message says all there is to say. */
  get hint(): string {
    return this.#hint ?? hintOf(this.code, this.message);
  }
}
