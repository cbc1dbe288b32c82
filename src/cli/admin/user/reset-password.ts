/** The asking side of `server/security/password-reset.ts`. */
import { randomUUID } from "node:crypto";
import {
  closeSync,
  existsSync,
  fchownSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { PRIVATE_FILE } from "../../../io/storage/private.ts";
import {
  RESET_ANSWER,
  RESET_REQUEST,
  type ResetAnswer,
  type ResetRequest,
} from "../../../server/security/password-reset.ts";
import { MAX_PASSWORD_BYTES, MIN_PASSWORD_LENGTH, Passwords } from "../../../server/security/password.ts";
import { CliError, codeOf, EXIT, messageOf, usage } from "../../shared/failure.ts";
import { poll } from "../../shared/progress/poll.ts";
import { nodeDirectories } from "../doctor/directories.ts";

const TAKEN_WITHIN_MS = 15_000;
const ANSWERED_WITHIN_MS = 60_000;

export function runningDirectory(path: string): string {
  const directory = nodeDirectories([path]).find((each) => existsSync(join(each, "lock")));
  if (directory !== undefined) return directory;
  throw new CliError(
    `no node runs in ${path}`,
    "Start it, which needs no login, and repeat this.",
    EXIT.unreachable,
  );
}

export async function resetPassword(directory: string, name: string, password: string): Promise<void> {
  if (password.length < MIN_PASSWORD_LENGTH || Buffer.byteLength(password) > MAX_PASSWORD_BYTES)
    throw usage(
      `a password has at least ${MIN_PASSWORD_LENGTH} characters, and at most ${MAX_PASSWORD_BYTES} bytes`,
      "Choose another.",
    );
  const verifier = await new Passwords().verifierOf(Buffer.from(password));
  const id = randomUUID();
  leave(directory, { id, name, verifier, expires: Date.now() + TAKEN_WITHIN_MS });
  const request = join(directory, RESET_REQUEST);
  const untaken = await poll(
    async () => (existsSync(request) ? `no node took the request in ${directory}` : null),
    TAKEN_WITHIN_MS,
  );
  if (untaken !== null && withdraw(request))
    throw new CliError(
      untaken,
      "Nothing was changed. The node must be running, and you must be its user or root.",
      EXIT.unreachable,
    );
  const file = join(directory, RESET_ANSWER);
  const unanswered = await poll(async () => {
    const answer = existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as ResetAnswer) : null;
    if (answer?.id !== id) return "the node did not answer: the password may or may not have changed";
    rmSync(file, { force: true });
    if (answer.failure !== null) throw new CliError(answer.failure.message, answer.failure.advice);
    return null;
  }, ANSWERED_WITHIN_MS);
  if (unanswered !== null) throw new CliError(unanswered, "See the node's log, and repeat this.");
}

function leave(directory: string, request: ResetRequest): void {
  const draft = join(directory, `${RESET_REQUEST}.tmp`);
  try {
    const { uid, gid } = statSync(join(directory, "identity.json"));
    rmSync(draft, { force: true });
    const descriptor = openSync(draft, "wx", PRIVATE_FILE);
    try {
      writeFileSync(descriptor, JSON.stringify(request));
      // The node could not read a private file of root.
      if (process.getuid?.() === 0 && uid !== 0) fchownSync(descriptor, uid, gid);
    } finally {
      closeSync(descriptor);
    }
    renameSync(draft, join(directory, RESET_REQUEST));
  } catch (error) {
    const advice = "Run this as the node's user or as root, at a node whose disk has room.";
    throw new CliError(`cannot write to ${directory}: ${messageOf(error)}`, advice, EXIT.failed, error);
  }
}

/** False if the node took it first. */
function withdraw(request: string): boolean {
  try {
    unlinkSync(request);
    return true;
  } catch (error) {
    if (codeOf(error) === "ENOENT") return false;
    throw error;
  }
}
