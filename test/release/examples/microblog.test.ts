/** The microblog in a browser, as its README describes it. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { verdictOn } from "../../../examples/microblog/replicas.ts";
import { until } from "../../cluster/cluster.testkit.ts";
import { lacks } from "../../requirements.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { launchChromium, watch } from "../console/chromium.testkit.ts";
import { ask } from "./browser.testkit.ts";
import { startExample } from "./example.testkit.ts";

test.skipIf(lacks("chromium"))("all replicas show the same posts, through a kill and a revival", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-microblog-"));
  // Like the chat, which this command started in 1.3.0, it ignores flags.
  const run = startExample(["microblog", "--any-flag"], directory);
  onTestFinished(async () => {
    run.child.kill("SIGTERM");
    await until(async () => run.code !== undefined, "the microblog to end");
    rmSync(directory, { recursive: true, force: true });
    expect(run.code).toBe(0);
  });
  const address = () => /the microblog: (http:\S+)/.exec(run.output)?.[1];
  await until(async () => address() !== undefined || run.code !== undefined, "the microblog's address");
  expect(run.output).toContain("the microblog: ");
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  const faults = watch(page);
  page.setDefaultTimeout(WAIT_LIMIT_MS);
  await page.goto(address()!);
  const region = (name: string) => page.getByRole("region", { name, exact: true });
  const postsIn = (name: string) => region(name).getByRole("listitem").allTextContents();
  const nodes = ["n1", "n2", "n3"];
  const counts = () => Promise.all(nodes.map(async (name) => (await postsIn(name)).length));
  const post = async (text: string) => {
    await page.getByPlaceholder("What is new?").fill(text);
    await page.getByRole("button", { name: "Post", exact: true }).click();
  };

  await page.getByRole("button", { name: "Five users post at once" }).click();
  await expect.poll(counts).toEqual([5, 5, 5]);
  expect(await postsIn("Timeline")).toEqual([]);
  await page.getByLabel("bob").click();
  await expect.poll(() => postsIn("Timeline")).toEqual([expect.stringMatching(/^bob .*\d:\d\d.*from bob!$/)]);
  // While the answer for a new name is on its way, the page does not show that for the old one.
  const answer = Promise.withResolvers<void>();
  await page.route("**/api/home?user=bob", (route) => answer.promise.then(() => route.continue()), {
    times: 1,
  });
  await page.getByLabel("You are").fill("bob");
  expect(await postsIn("Timeline")).toEqual([]);
  answer.resolve();
  await region("Followers").getByText("ada", { exact: true }).waitFor();

  const victim = (await page.locator(".sequencer").getAttribute("aria-label"))!;
  await region(victim).getByRole("button", { name: "Kill" }).click();
  await region(victim).getByRole("button", { name: "killing…", disabled: true }).waitFor();
  const others = nodes.filter((name) => name !== victim);
  await page
    .getByText(`${others.join(" and ")} have the same posts in the same order.`, { exact: true })
    .waitFor();
  const markup = `<img src=x onerror="alert(1)"><script>alert(2)</script>`;
  await post(markup);
  await expect.poll(counts).toEqual(nodes.map((name) => (name === victim ? 5 : 6)));
  await region("Timeline").getByText(markup).waitFor();

  await region(victim).getByRole("button", { name: "Revive" }).click();
  await region(victim).getByRole("button", { name: "reviving…", disabled: true }).waitFor();
  await page.getByText("n1, n2 and n3 have the same posts in the same order.").waitFor();
  const posts = await postsIn(victim);
  expect(posts).toHaveLength(6);
  expect(posts[0]).toContain(markup);
  for (const name of nodes) expect(await postsIn(name)).toEqual(posts);

  await page.getByLabel("You are").fill("ada");
  await page.getByRole("checkbox", { name: "bob", checked: true }).click();
  await expect.poll(() => postsIn("Timeline")).toEqual([]);
  expect((await ask("GET", `${address()}/api/home?user=bob`)).body).toMatchObject({ followers: [] });
  await post(" ");
  await page.getByText("A post needs some text.").waitFor();

  // Alone, a replica can answer only from its own copy.
  for (const name of others) await region(name).getByRole("button", { name: "Kill" }).click();
  await page.getByText(`Only ${victim} answers.`).waitFor();
  await expect.poll(async () => (await ask("GET", `${address()}/api/home?user=ada`)).status).toBe(503);
  expect((await ask("GET", `${address()}/api/replicas`)).body).toMatchObject({
    verdict: `Only ${victim} answers.`,
  });

  // A post waits through all that follows, also when the name changes.
  await post("Is anybody there?");
  await region("Waiting").getByText("The page keeps trying").waitFor();
  await page.getByLabel("You are").fill("bob");
  expect(await page.getByPlaceholder("What is new?").inputValue()).toBe("");
  await region("Waiting").getByText("Is anybody there?").waitFor();

  // After all have died, the first to return waits for a second, and no post is lost.
  await region(victim).getByRole("button", { name: "Kill" }).click();
  await page.getByText("No replica answers.").waitFor();
  await region(victim).getByRole("button", { name: "Revive" }).click();
  await page.getByText(`${victim}: waiting`).waitFor();
  for (const name of others) await region(name).getByRole("button", { name: "Revive" }).click();
  await page.getByText("n1, n2 and n3 have the same posts in the same order.").waitFor();
  await region("Waiting").waitFor({ state: "detached" });
  for (const name of nodes)
    await expect.poll(() => postsIn(name)).toEqual([expect.stringMatching(/^ada .*there\?$/), ...posts]);

  // A refused post stays in its box, and its error goes when the name is corrected.
  const box = page.getByPlaceholder("What is new?");
  await page.getByLabel("You are").fill("ada?");
  await post("Good morning");
  await page.getByText(/^A name has/).waitFor();
  expect(await box.inputValue()).toBe("Good morning");
  for (const name of ["Ada Lovelace", "ada ", "Anne-Marie", "राहुल", "สมศักดิ์"]) {
    await page.getByLabel("You are").fill(name);
    await expect.poll(() => page.getByRole("alert").textContent()).toBe("");
    await post("Good morning");
    await region("Timeline").getByText(name.trim(), { exact: true }).waitFor();
    await expect.poll(() => box.inputValue()).toBe("");
  }
  expect(faults).toEqual([]);
});

test("the verdict tells a replica that lags from one with another order", () => {
  const verdict = (...copies: string[][]) =>
    verdictOn(
      copies.map((texts, i) => ({
        name: `n${i + 1}`,
        role: "replica",
        posts: texts.map((text) => ({ author: "ada", text, time: 0 })),
      })),
    );
  expect(verdict(["a", "b"], ["a"], ["a", "b"])).toBe("Still catching up: n2.");
  expect(verdict(["a", "b"], ["b", "a"], ["a", "b"])).toBe("The replicas differ!");
  expect(verdict(["a", "b"], ["b"], ["a", "b"])).toBe("The replicas differ!");
});
