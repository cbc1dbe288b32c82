/** Our relative imports name their files in full, so Vite need not send each of them through its resolvers. */
import { existsSync } from "node:fs";
import { posix } from "node:path";
import type { Plugin } from "vitest/config";

export const relativeImports: Plugin = {
  name: "relative-imports",
  resolveId: {
    order: "pre",
    handler(source, importer) {
      if (importer === undefined || !/^\.\.?\/.*\.ts$/.test(source)) return null;
      const file = posix.join(importer, "..", source);
      return existsSync(file) ? file : null;
    },
  },
};
