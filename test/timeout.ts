/**
 * How long a test waits for what must come; only a failure waits to the end. The longest of such waits is the start
 * of several nodes on two cores beside other work.
 */
export const WAIT_LIMIT_MS = 60_000;
