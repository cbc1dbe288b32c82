/**
 * A relay or a worker that kills itself with -9 at a given step. There is one before and one after each SQL
 * statement.
 */
import { Pool } from "pg";
import { connect, queue } from "../../../dist/entries/client.js";
import { Inbox, Outbox } from "../../../dist/entries/postgres.js";

const [role, url, sqlUrl, name, fatalStep] = process.argv.slice(2);
process.once("disconnect", () => process.exit(0));

let steps = 0;
function step() {
  if (steps++ === Number(fatalStep)) process.kill(process.pid, "SIGKILL");
}

function countSteps(sql) {
  const query = sql.query.bind(sql);
  sql.query = (...args) => {
    step();
    return query(...args).finally(step);
  };
}

const pool = new Pool({ connectionString: sqlUrl });
const keyspaces = { jobs: queue({ defaults: { keep: 0 } }) };
const jobs = (await connect(url, { keyspaces })).jobs.named(name);

if (role === "relay") {
  countSteps(pool);
  new Outbox(pool).relay(jobs, { poll: 20 });
} else {
  pool.on("connect", countSteps);
  const inbox = new Inbox(pool);
  for await (const job of jobs.consume({ lease: 500 }))
    await job.run((n) => inbox.commit(job, (sql) => sql.query("INSERT INTO effects (n) VALUES ($1)", [n])));
}
