/**
 * `npm run kubernetes`: tries the chart against a control plane on loopback (docs/reference/kubernetes.md).
 *
 * First run `./scripts/install-runtimes.sh --kubernetes`. This needs Linux and `etcd`, takes a few minutes, and is
 * not part of CI. It starts an API server and the controllers of Kubernetes 1.34 on loopback, and runs each pod as
 * a plain process. Under writes, it updates, drains and scales the cluster, and then reads every acknowledged key.
 * After `--`, `--from FOLDER` begins with a build of 1.3.0 or 1.4.0, and `--port` moves the ports from 7600.
 */
import { ensure, ROOT } from "./ensure.mjs";

ensure();
process.chdir(ROOT);
await import("../test/release/kubernetes/trial.ts");
