/**
 * Which operating system this is. What depends on it belongs in this folder, one file a subject, so that the
 * rest of Kvorum asks for a behaviour and not for a system's name. The folder is for Node: nothing that is
 * bundled for browsers may import it. docs/reference/platforms.md lists the differences that users see.
 */
import { release } from "node:os";

export const IS_WINDOWS = process.platform === "win32";
export const IS_LINUX = process.platform === "linux";
export const IS_MACOS = process.platform === "darwin";
/** Bun has most of Node's API, on another engine than V8. */
export const IS_BUN = process.versions["bun"] !== undefined;

/** Such as "linux 6.1.0 x64". */
export const describeSystem = (): string => `${process.platform} ${release()} ${process.arch}`;
