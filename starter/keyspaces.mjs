/** `npm run keyspaces`: an administrator creates the missing keyspaces, so that servers need only the role `write`. */
import { runnerImport } from "vite";

const { module } = await runnerImport("./server/cluster.ts");
(await module.connectTo()).close();
console.log("The cluster has all keyspaces of server/app.ts.");
