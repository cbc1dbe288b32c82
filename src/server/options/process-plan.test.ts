import { describe, expect, test } from "vitest";
import { contradictions, defaultOptions, formatAddress, type ServerOptions } from "./table.ts";
import { planProblems, planProcesses } from "./process-plan.ts";

const machine = (changes: Partial<ServerOptions>): ServerOptions =>
  defaultOptions({ name: "n1", ...changes });
const at = (name: string, host: string, port = 7412) => ({ name, host, port });
const THREE = [at("n1", "10.0.0.1"), at("n2", "10.0.0.2"), at("n3", "10.0.0.3")];

const names = (options: ServerOptions) => planProcesses(options).processes.map(({ name }) => name);
const entry = ({ initial, join }: ServerOptions) =>
  initial.length > 0
    ? `found with ${initial.map((member) => `${member.name}=${formatAddress(member)}`).join(" ")}`
    : `join ${join.map(formatAddress).join(" ")}`;
const problems = (options: ServerOptions) => planProblems(options).map(({ problem }) => problem);

describe("the processes of a machine", () => {
  test("the first keeps the name, the directory and the ports that the machine had with one process", () => {
    const { processes, shared } = planProcesses(
      machine({ processes: 3, dataDir: "/data", clusterPort: 7413 }),
    );
    expect(
      processes.map(({ name, dataDir, respPort, httpPort, peerPort, clusterPort }) => [
        name,
        dataDir,
        respPort,
        httpPort,
        peerPort,
        clusterPort,
      ]),
    ).toEqual([
      ["n1", "/data", 7414, 7411, 7412, 7413],
      ["n1.2", "/data/processes/2", 7424, 7421, 7422, 7423],
      ["n1.3", "/data/processes/3", 7434, 7431, 7432, 7433],
    ]);
    expect(shared).toEqual({ host: "127.0.0.1", port: 7410 });
  });

  test("each is one node with the machine's other options", () => {
    const options = machine({ processes: 2, logLevel: "warn", insecure: true });
    for (const process of planProcesses(options).processes) {
      expect(process).toMatchObject({ processes: 1, logLevel: "warn", insecure: true });
      expect(contradictions(process)).toEqual([]);
    }
  });

  test("their zone is named after the machine, unless one is configured", () => {
    const zones = (options: ServerOptions) => planProcesses(options).processes.map(({ zone }) => zone);
    expect(zones(machine({ processes: 2 }))).toEqual(["n1", "n1"]);
    expect(zones(machine({ processes: 2, zone: "rack-4" }))).toEqual(["rack-4", "rack-4"]);
  });

  test("port 0 stays port 0 for every process", () => {
    const { processes, shared } = planProcesses(machine({ processes: 2, respPort: 0, httpPort: 0 }));
    expect(processes.map(({ respPort, httpPort }) => [respPort, httpPort])).toEqual([
      [0, 0],
      [0, 0],
    ]);
    expect(shared.port).toBe(0);
  });

  test("their own ports, and the step between them, can be configured", () => {
    const options = machine({ processes: 2, processPortStride: 100, processRespPort: 9000 });
    expect(planProcesses(options).processes.map(({ respPort, peerPort }) => [respPort, peerPort])).toEqual([
      [9000, 7412],
      [9100, 7512],
    ]);
  });
});

describe("the founding members", () => {
  test("one machine: all its processes together", () => {
    const { processes } = planProcesses(machine({ processes: 2 }));
    expect(processes.map(entry)).toEqual([
      "found with n1=127.0.0.1:7412 n1.2=127.0.0.1:7422",
      "found with n1=127.0.0.1:7412 n1.2=127.0.0.1:7422",
    ]);
  });

  test("a machine's processes are reached at its advertised address", () => {
    const options = machine({ processes: 2, host: "0.0.0.0", advertiseHost: "kv1.example" });
    expect(entry(planProcesses(options).processes[1]!)).toBe(
      "found with n1=kv1.example:7412 n1.2=kv1.example:7422",
    );
  });

  test("three machines: the first process of each comes first, and all machines make the same list", () => {
    const list =
      "found with n1=10.0.0.1:7412 n2=10.0.0.2:7412 n3=10.0.0.3:7412 n1.2=10.0.0.1:7422 n2.2=10.0.0.2:7422 n3.2=10.0.0.3:7422";
    for (const name of ["n1", "n2", "n3"]) {
      const { processes } = planProcesses(machine({ name, processes: 2, initial: THREE }));
      expect(processes.map(entry)).toEqual([list, list]);
    }
  });

  test("machines of different sizes name every founding process; one that is not named joins", () => {
    const initial = [...THREE, at("n1.2", "10.0.0.1", 7422)];
    const options = machine({ processes: 3, initial });
    const listed = "found with n1=10.0.0.1:7412 n2=10.0.0.2:7412 n3=10.0.0.3:7412 n1.2=10.0.0.1:7422";
    expect(planProcesses(options).processes.map(entry)).toEqual([
      listed,
      listed,
      "join 10.0.0.1:7412 10.0.0.2:7412 10.0.0.3:7412 10.0.0.1:7422",
    ]);
  });

  test("a machine whose name only looks like a process is a machine", () => {
    const initial = [at("db.2", "10.0.0.2"), at("db.3", "10.0.0.3")];
    const options = machine({ name: "db.2", processes: 2, initial });
    expect(names(options)).toEqual(["db.2", "db.2.2"]);
    expect(planProcesses(options).processes[0]!.initial.map(({ name }) => name)).toEqual([
      "db.2",
      "db.3",
      "db.2.2",
      "db.3.2",
    ]);
  });

  test("a joining machine: each process joins separately, through the same members", () => {
    const options = machine({ processes: 2, join: [{ host: "10.0.0.9", port: 7412 }] });
    expect(planProcesses(options).processes.map(entry)).toEqual(["join 10.0.0.9:7412", "join 10.0.0.9:7412"]);
  });
});

describe("the keyspace that a cluster starts with", () => {
  const first = (options: ServerOptions) => planProcesses(options).processes[0]!;

  test("is the same as with one process, so that scripts see all of its keys", () => {
    expect(first(machine({ processes: 4 }))).toMatchObject({ defaultShards: null, defaultReplicas: null });
    expect(first(machine({ processes: 16, defaultShards: 5 })).defaultShards).toBe(5);
  });

  test("may have three replicas on one machine, with a warning", () => {
    const options = machine({ processes: 3, defaultReplicas: 3 });
    expect(first(options).defaultReplicas).toBe(3);
    expect(problems(options)).toEqual([]);
    expect(planProcesses(options).warnings).toEqual([expect.stringContaining("the loss of the machine")]);
    expect(planProcesses(machine({ processes: 3 })).warnings).toEqual([]);
    expect(planProcesses(machine({ processes: 3, initial: THREE })).warnings).toEqual([]);
  });

  test("cannot have more replicas than there are founding nodes", () => {
    expect(problems(machine({ defaultReplicas: 2 }))).toEqual([
      "defaultReplicas 2 needs as many founding nodes, and there are 1",
    ]);
    expect(problems(machine({ processes: 2, defaultReplicas: 2 }))).toEqual([]);
    expect(problems(machine({ defaultReplicas: 2, join: [{ host: "a", port: 1 }] }))).toEqual([]);
  });
});

describe("a process plan is refused for", () => {
  test("ports that collide", () => {
    expect(problems(machine({ processes: 2, processPortStride: 1 }))).toEqual([
      "port 7412 would be both peerPort of n1 and httpPort of n1.2",
    ]);
    expect(problems(machine({ processes: 2, processRespPort: 7410 }))).toEqual([
      "port 7410 would be both the shared RESP port and respPort of n1",
    ]);
    expect(problems(machine({ processes: 2, peerPort: 65_530 }))).toEqual([
      "peerPort of n1.2 would be 65540, which is no port",
    ]);
  });

  test("a peer port of 0, or a process name that is too long", () => {
    expect(problems(machine({ processes: 2, peerPort: 0 }))[0]).toMatch(/find each other by their ports/);
    expect(problems(machine({ processes: 10, name: "n".repeat(61) }))[0]).toMatch(/longer than 63/);
    expect(problems(machine({ name: "n".repeat(63), peerPort: 0 }))).toEqual([]);
  });
});
