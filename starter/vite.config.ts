import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";

export default defineConfig({
  plugins: [react()],
  environments: {
    client: { build: { outDir: "dist/page" } },
    ssr: { build: { outDir: "dist/server", ssr: "server/main.ts", sourcemap: true } },
  },
  // Vite would bundle a package that is linked from a folder.
  ssr: { external: ["kvorum", "kvorum-client"] },
  resolve: { dedupe: ["react"] },
  server: {
    // Vite would otherwise miss a second write within 50 ms, as when an editor formats on save.
    watch: { ignored: ["**/.kvorum/**"], awaitWriteFinish: { stabilityThreshold: 60, pollInterval: 10 } },
    // Keeps the data and the server's code from browsers. Add folders that the page imports from.
    fs: { allow: ["index.html", "page", "release.ts", "node_modules"] },
  },
});
