/** Runs the year's command lines in one process, since starting one for each would take most of the test's time. */
import { runCli } from "../../../dist/cli/program.js";
import { createStyle } from "../../../dist/cli/shared/text/style.js";
import { tasks } from "./probe.testkit.mjs";

tasks.kvorum = async (...args) => {
  let text = "";
  const output = { write: (more) => void (text += more), isTTY: false, columns: 120, rows: 24 };
  const code = await runCli(args, {
    stdout: output,
    stderr: output,
    env: process.env,
    style: createStyle(false),
    version: "0.0.0",
    onSignal: () => () => undefined,
  });
  if (code !== 0) throw new Error(text);
  return text;
};

tasks.get = (url) =>
  fetch(url).then(
    (response) => (response.ok ? response.text() : null),
    // The process does not listen yet.
    () => null,
  );
console.log("started");
