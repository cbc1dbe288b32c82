/** Preloaded into a node: SIGUSR2 takes all free file descriptors, also those that become free, until the next one. */
import { closeSync, openSync } from "node:fs";

const taken = [];
let timer = null;

function takeAll() {
  try {
    for (;;) taken.push(openSync(process.execPath, "r"));
  } catch (error) {
    if (error.code !== "EMFILE") throw error;
  }
}

process.on("SIGUSR2", () => {
  if (timer === null) timer = setInterval(takeAll, 1).unref();
  else {
    clearInterval(timer);
    timer = null;
    for (const descriptor of taken.splice(0)) closeSync(descriptor);
  }
});
