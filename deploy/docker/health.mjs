/** The image's health check: exit code 0 if the node in this container is ready. It prints the reason if not. */
const { KVORUM_HTTP_PORT, KVORUM_TLS_CERT } = process.env;
const { get } = await import(KVORUM_TLS_CERT ? "node:https" : "node:http");

// The certificate need not name the loopback address, and nothing secret is sent.
const target = { host: "127.0.0.1", port: KVORUM_HTTP_PORT || 7411, rejectUnauthorized: false };

get({ ...target, path: "/health/ready", agent: false }, (response) => {
  process.exitCode = response.statusCode === 200 ? 0 : 1;
  response.pipe(process.stdout);
}).on("error", (error) => {
  process.exitCode = 1;
  process.stdout.write(`${error.message}\n`);
});
