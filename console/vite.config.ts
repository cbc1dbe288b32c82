import { defineConfig } from "vite";

const node = { target: process.env["KVORUM_URL"] ?? "http://127.0.0.1:7411" };

export default defineConfig({
  root: import.meta.dirname,
  // Relative addresses: a proxy may serve the node below any path.
  base: "./",
  logLevel: process.env["NODE_ENV"] === "production" ? "warn" : "info",
  build: {
    outDir: "../dist/console",
    emptyOutDir: true,
    license: { fileName: "LICENSES.md" },
    // The content security policy allows no data: URLs.
    assetsInlineLimit: 0,
    reportCompressedSize: false,
    // The libraries' "use client" concerns server rendering only.
    rolldownOptions: { checks: { moduleLevelDirective: false, pluginTimings: false } },
    // One script on purpose: a page that is loaded on demand would be missing just when its node is down.
    chunkSizeWarningLimit: 1_500,
    cssTarget: ["chrome123", "firefox120", "safari17.5"],
  },
  server: { proxy: { "/v1": node } },
});
