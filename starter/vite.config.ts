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
    watch: { ignored: ["**/.kvorum/**"] },
    // Keeps the data and the server's code from browsers. Add folders that the page imports from.
    fs: { allow: ["index.html", "page", "release.ts", "node_modules"] },
  },
});
