import type { CatalogReader } from "./catalog-reader-api.ts";

/** For a fake node, whose catalog never lags or changes. */
export const currentCatalog = (): CatalogReader => ({
  catchUp: (done) => done(null),
  confirmMissing: (_group, done) => done(null),
  refuseFlush: () => null,
  settings: () => ({}),
  onChange: () => undefined,
  lacks: () => false,
  pinnedScriptHomes: () => [],
  ownerOf: () => "",
});
