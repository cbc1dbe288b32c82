/**
 * Gives a folder to one holder at a time, without changing it. The system takes the lock back when its
 * process dies, however it dies. A file with a process id cannot do that: kill -9 leaves it, ids come back,
 * and every container has a process 1.
 *
 * The lock has two parts:
 * - A listening socket, named after the folder's device and inode, so that the path does not matter. It
 *   exists everywhere, and earlier versions of Kvorum know no other lock. But it is seen only within one
 *   network namespace (Linux) or one temporary folder (macOS).
 * - flock(2) on the folder, which all containers and users of a machine see. Node has no call for it: macOS
 *   takes it while opening, and on Linux the program `flock` takes it on a descriptor that it shares with
 *   this process.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, constants, openSync } from "node:fs";
import { rm, stat } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { filelessSocket, REFUSES_TAKEN_ADDRESSES } from "./sockets.ts";
import { IS_BUN, IS_LINUX, IS_MACOS, IS_WINDOWS } from "./system.ts";

export interface FolderLock {
  /** False: there is no flock here, so a process in another container may hold the folder too. */
  readonly isMachineWide: boolean;
  release(): Promise<void>;
}

type Release = () => Promise<void>;

/** Of macOS' open(2). Node passes it on, but has no name for it. */
const O_EXLOCK = 0x20;
/** The length of `sun_path` on Linux. */
const SOCKET_ADDRESS_BYTES = 108;

/**
 * Returns null if the lock is already held, in this process or another. The lock does not keep the process
 * alive.
 */
export async function tryLockFolder(path: string): Promise<FolderLock | null> {
  const { dev, ino } = await stat(path, { bigint: true });
  const held: Release[] = [];
  const release = async (): Promise<void> => {
    for (const part of held.splice(0).reverse()) await part();
  };
  let lock: FolderLock | null = null;
  try {
    for (const listen of socketsFor(`kvorum-${dev}-${ino}`)) {
      const socket = await listen();
      if (socket === null) return null;
      held.push(socket);
    }
    const descriptor = await flock(path);
    if (descriptor === "taken") return null;
    if (descriptor !== "unsupported") held.push(async () => closeSync(descriptor));
    lock = { isMachineWide: IS_WINDOWS || descriptor !== "unsupported", release };
    return lock;
  } finally {
    if (lock === null) await release();
  }
}

function socketsFor(name: string): (() => Promise<Release | null>)[] {
  const address = filelessSocket(name);
  if (address === null) return [() => listenOnFile(join(tmpdir(), `${name}.sock`))];
  if (!REFUSES_TAKEN_ADDRESSES) return [async () => ((await isAnswered(address)) ? null : listenOn(address))];
  // A node of 1.4.0 on Node.js 20 fills an abstract address up with zeros, which makes it another address. Bun refuses
  // an address of that length.
  const padded = IS_LINUX && !IS_BUN ? [address.padEnd(SOCKET_ADDRESS_BYTES, "\0")] : [];
  return [...padded, address].map((each) => () => listenOn(each));
}

/** A socket file on which nobody answers is left over, and is taken over. */
async function listenOnFile(file: string): Promise<Release | null> {
  const socket = await listenOn(file);
  if (socket !== null || (await isAnswered(file))) return socket;
  await rm(file, { force: true });
  return listenOn(file);
}

function listenOn(path: string): Promise<Release | null> {
  return new Promise((done, failed) => {
    // No data is exchanged: a client connects only to check whether the lock is held.
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "EADDRINUSE") done(null);
      else failed(error);
    });
    // Without `exclusive`, the workers of `node:cluster` would all share one socket.
    server.listen({ path, exclusive: true }, () => {
      server.unref();
      done(() => new Promise((closed) => void server.close(() => closed())));
    });
  });
}

/** Whether a process listens on the socket. */
export function isAnswered(file: string): Promise<boolean> {
  const socket = connect(file);
  return once(socket, "connect")
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

/** Returns the descriptor that holds the lock until it is closed, or why there is none. */
async function flock(folder: string): Promise<number | "taken" | "unsupported"> {
  if (IS_MACOS) {
    try {
      return openSync(folder, constants.O_RDONLY | constants.O_NONBLOCK | O_EXLOCK);
    } catch (error) {
      const { code, syscall } = error as NodeJS.ErrnoException;
      if (code === "EAGAIN") return "taken";
      // A file system without locks says EOPNOTSUPP, for which Node has no code on macOS.
      if (syscall === "open" && !["EACCES", "EMFILE", "ENFILE"].includes(code ?? "")) return "unsupported";
      throw error;
    }
  }
  if (!IS_LINUX) return "unsupported";
  const descriptor = openSync(folder, "r");
  // The image has no such program, or this process may start none.
  const outcome = await runFlock(descriptor).catch(() => "unsupported" as const);
  if (outcome === "locked") return descriptor;
  closeSync(descriptor);
  return outcome;
}

/** The lock belongs to the open folder and not to the program, so it outlasts the program. */
async function runFlock(descriptor: number): Promise<"locked" | "taken" | "unsupported"> {
  const child = spawn("flock", ["-n", "0"], { stdio: [descriptor, "ignore", "pipe"] });
  let hasComplained = false;
  child.stderr?.on("data", () => (hasComplained = true));
  const [code] = (await once(child, "close")) as [number | null];
  if (code === 0) return "locked";
  // BusyBox's ends with 1 on any failure, but is silent only about a lock that is taken.
  return code === 1 && !hasComplained ? "taken" : "unsupported";
}
