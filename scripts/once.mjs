/**
 * A process evaluates each chunk of the client once, however many copies of it there are: in `kvorum`, in
 * `kvorum-client`, and in an application's own bundles. So they have the same classes and the same state. Different
 * builds share nothing, and say so. This function is written into the bundles as text, by once-plugin.mjs.
 *
 * @param {string} format ES modules and CommonJS name their exports differently, so they are kept apart.
 * @param {string} build
 * @returns {(chunk: string, evaluate: () => unknown) => unknown} Returns the exports of the chunk's first copy.
 */
export function onceIn(format, build) {
  /** @type {Record<symbol, Map<string, Map<string, unknown>>>} */
  const globals = globalThis;
  const builds = (globals[Symbol.for(`kvorum.builds.${format}.1`)] ??= new Map());
  if (builds.size > 0 && !builds.has(build))
    console.warn(
      `kvorum: this process has loaded different builds: ${[...builds.keys(), build].join(" and ")}. ` +
        "Their classes, keyspaces and errors do not mix. To get the kvorum-client that fits your kvorum, " +
        'run "npm pack ./node_modules/kvorum/dist", and install that file.',
    );
  const chunks = builds.get(build) ?? new Map();
  builds.set(build, chunks);
  return (chunk, evaluate) => {
    if (!chunks.has(chunk)) chunks.set(chunk, evaluate());
    return chunks.get(chunk);
  };
}
