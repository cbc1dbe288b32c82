import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";

// A build writes its name into its page and its server. The variable keeps it, since Vite reads this file for each.
const release = () => JSON.stringify((process.env.RELEASE ||= new Date().toISOString()));

export default defineConfig(({ command }) => ({
  plugins: [react()],
  define:
    command === "build" ? { "process.env.RELEASE": release(), "import.meta.env.RELEASE": release() } : {},
  environments: {
    client: { build: { outDir: "dist/page" } },
    ssr: { build: { outDir: "dist/server", ssr: "server/main.ts" } },
  },
  // Vite would bundle a package that is linked from a folder.
  ssr: { external: ["kvorum", "kvorum-client"] },
  resolve: { dedupe: ["react"] },
  server: {
    watch: { ignored: ["**/.kvorum/**"] },
    // Keeps the data and the server's code from browsers. Add folders that the page imports from.
    fs: { allow: ["index.html", "page", "node_modules"] },
  },
}));
