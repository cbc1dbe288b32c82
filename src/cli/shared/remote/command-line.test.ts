/** A command acts on the cluster that was named, or on none. */
import { afterEach, expect, it } from "vitest";
import { fakeNode } from "../../../server/http/fake-node.testkit.ts";
import { cleanUp, http, resp } from "../../program.testkit.ts";
import { fakeProcess } from "../context.testkit.ts";

afterEach(cleanUp);

/** A and B stand for two other addresses. */
async function attempt(line: string, env: Record<string, string> = {}) {
  const [usual, a, b] = await Promise.all([resp(":1\r\n"), resp(":1\r\n"), resp(":1\r\n")]);
  const words = line.split(" ").map((word) => word.replace(/A$/, a.address).replace(/B$/, b.address));
  const { run, err } = fakeProcess({ env: { KVORUM_URL: usual.address, ...env } });
  const code = await run(...words);
  return { code, err: err(), usual: usual.received(), a: a.received(), b: b.received() };
}

const AS_DATA = "looks like a flag";

it.each([
  ["--url A del k", "put it after the command's whole name"],
  ["keyspace --url A drop k --yes", "put it after the command's whole name"],
  ["exec del k --url A", AS_DATA],
  ["exec del k --address=A", AS_DATA],
  ["exec del k -a A", AS_DATA],
  ["exec del k -aA", AS_DATA],
  ["exec del k --ulr prod", AS_DATA],
  ["exec del k --URL=A", AS_DATA],
  ["exec del k \u2014url A", AS_DATA],
  ["exec del k --endpoint A", AS_DATA],
  ["exec del k -n 3", AS_DATA],
  ["exec del k --user ada", AS_DATA],
  ["exec --url A del k --url B", AS_DATA],
  ["exec --url A del k -- --url B", AS_DATA],
  ["exec -- del k --url A", AS_DATA],
  ["-- del k --url A", AS_DATA],
  ["del -- k --url A", AS_DATA],
  ["set k --url=A", AS_DATA],
  ["set k --stdin", AS_DATA],
  ["ledger append audit -- paid --url A", AS_DATA],
  ["export - --prefix --url=A", AS_DATA],
  ["del k --ulr A", "unknown option"],
  ["del k --url A --url B", "more than once"],
  ["del k --url A -a B", "differ"],
  ["del k --url=", "--url is empty"],
  ["del k --url redis://127.0.0.1:2/3", "cannot choose database 3"],
  ["bench set --resp A --url B", "both name the servers"],
  ["backup --url A list backups", "kvorum backup list does not take --url"],
  ["dev --dir one status --dir other", "more than once"],
  ["shell --user ada --password-file -", "both the password and the data"],
])("kvorum %s is refused", async (line, message) => {
  expect(await attempt(line)).toEqual({
    code: 2,
    err: expect.stringContaining(message),
    usual: "",
    a: "",
    b: "",
  });
});

it.each([
  ["del k --url A --url A", "k"],
  ["set k v --url A", "v"],
  ["exec --url A -- rpush k --url B", "--url"],
  ["exec --url A rpush k --listen B", "--listen"],
])("kvorum %s goes to A alone", async (line, word) => {
  expect(await attempt(line)).toMatchObject({ code: 0, usual: "", a: expect.stringContaining(word), b: "" });
});

it("data that names no cluster may begin with a dash", async () => {
  expect(await attempt("exec zrangebyscore z -inf -1")).toMatchObject({
    code: 0,
    usual: expect.stringContaining("-inf"),
  });
});

it("two variables may name two nodes of one cluster, but not two clusters", async () => {
  const node = fakeNode();
  const KVORUM_URL = await http(node);
  const del = async (cluster: string | null): Promise<[number, boolean]> => {
    const status = JSON.stringify({ ...node.state, cluster });
    const other = await resp(`$${status.length}\r\n${status}\r\n`, ":1\r\n");
    const code = await fakeProcess({ env: { KVORUM_URL, KVORUM_ADDRESS: other.address } }).run("del", "k");
    return [code, other.received().includes("del")];
  };
  expect(await del(node.state.cluster)).toEqual([0, true]);
  expect(await del("another")).toEqual([2, false]);
});
