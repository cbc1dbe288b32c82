/**
 * What requests may take of the JavaScript heap. Their bytes lie outside it, but each argument, value of JSON or element
 * of a reply is an object there, so these are counted before they are made. Such limits apply before the log or outside
 * it, and may therefore differ between nodes.
 */
import { getHeapStatistics } from "node:v8";
import { resourceLimits } from "node:worker_threads";
import { oldGenerationLimit } from "../../core/heap-limit.ts";
import { ofProcess } from "../../data/engine/limits/cost.ts";

const HEAP_BYTES = oldGenerationLimit(
  getHeapStatistics().heap_size_limit,
  [process.env["NODE_OPTIONS"], ...process.execArgv].join(" "),
  resourceLimits.maxOldGenerationSizeMb,
);

/** For all large requests of one endpoint together. */
export const REQUEST_HEAP_BYTES = HEAP_BYTES / 2;
/** What an argument takes at most on its way through the node, as a field of HSET or a key of WATCH does. */
export const VALUE_HEAP_BYTES = 512;
/** The arguments, or values of JSON, for which there is room. */
export const MAX_VALUES = Math.floor(REQUEST_HEAP_BYTES / VALUE_HEAP_BYTES);
/** A request with fewer is small: it neither waits for others nor is refused because of them. */
export const MANY_VALUES = 4096;
/**
 * What an argument of a Redis command counts beside its bytes, in all limits on commands and buffers. A small heap
 * raises it, so that a command of the default size has no more than `MAX_VALUES`.
 */
export const ARGUMENT_OVERHEAD = Math.max(64, Math.ceil(2 ** 26 / MAX_VALUES));
/** An element of a reply takes half as much. */
export const MAX_READ_ELEMENTS = 2 * MAX_VALUES;

/** To be called before a node starts. */
export function limitReads(): void {
  ofProcess.maxReadElements = MAX_READ_ELEMENTS;
}
