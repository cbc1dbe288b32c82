/**
 * Loaded into a node with --import: after the message `{ syncDelay }`, each durable write of its log takes so many
 * milliseconds longer.
 */
import { pathToFileURL } from "node:url";

/** @type {typeof import("../../dist/io/storage/disk/node-file.js")} */
const { NodeFile } = await import(
  new URL("../io/storage/disk/node-file.js", pathToFileURL(process.argv[1])).href
);
const { writeDurable } = NodeFile.prototype;
let delay = 0;

NodeFile.prototype.writeDurable = function (bytes, position, done) {
  writeDurable.call(this, bytes, position, delay === 0 ? done : (error) => setTimeout(done, delay, error));
};
process.on("message", (/** @type {{ syncDelay: number }} */ { syncDelay }) => (delay = syncDelay));
process.channel?.unref();
