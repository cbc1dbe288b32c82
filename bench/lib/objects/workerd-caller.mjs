/** Calls the Durable Objects of workerd-worker.js, over a kept connection for each caller. */
import { Agent, request } from "node:http";
import { callerOfMany, TEXT } from "./load.mjs";
import { takeOrders } from "./remote.mjs";

const port = Number(process.argv[2]);
const agent = new Agent({ keepAlive: true, maxFreeSockets: Infinity, timeout: 2000 });

/** @type {<T>(method: string, path: string, body?: string) => Promise<T>} */
function ask(method, path, body) {
  return new Promise((resolve, reject) => {
    const sent = request({ host: "127.0.0.1", port, method, path, agent }, (response) => {
      let text = "";
      response.on("data", (chunk) => (text += chunk)).on("error", reject);
      response.on("end", () => {
        if (response.statusCode === 200) resolve(JSON.parse(text));
        else reject(new Error(`workerd answered ${response.statusCode}: ${text}`));
      });
    });
    sent.on("error", reject).end(body);
  });
}

await takeOrders(
  callerOfMany({
    add: (i, amount) => ask("POST", `/${i}/${amount}`, TEXT),
    totals: (i) => ask("GET", `/${i}`),
  }),
);
agent.destroy();
