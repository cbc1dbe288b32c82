/** Settings are only computed here: nothing is sent to the addresses in them. */
import { expect, test } from "vitest";
import { s3Settings } from "./s3-settings.ts";

const settingsOf = (address: string, more: Record<string, string | undefined> = {}) => {
  const env: typeof more = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "hunter2", ...more };
  return s3Settings(address, (name) => env[name]);
};

test.each([
  ["s3://shop", {}, "https://shop.s3.us-east-1.amazonaws.com", ""],
  [
    "S3://shop/a/b c/",
    { AWS_DEFAULT_REGION: "eu-west-1" },
    "https://shop.s3.eu-west-1.amazonaws.com",
    "a/b c",
  ],
  [
    "s3://a.b/",
    { AWS_REGION: "cn-north-1", AWS_DEFAULT_REGION: "x" },
    "https://s3.cn-north-1.amazonaws.com.cn/a.b",
    "",
  ],
  ["s3://shop/a", { AWS_ENDPOINT_URL: "http://127.0.0.1:9000/" }, "http://127.0.0.1:9000/shop", "a"],
  [
    "s3://shop/a",
    { AWS_ENDPOINT_URL: "x", AWS_ENDPOINT_URL_S3: "https://[::1]/s3" },
    "https://[::1]/s3/shop",
    "a",
  ],
])("%s with %j is at %s", (address, env, url, prefix) =>
  expect(settingsOf(address, env)).toMatchObject({ url, prefix }),
);

test.each([
  ["s3://", {}, "no valid bucket"],
  ["s3:/shop", {}, "no valid bucket"],
  ["s3://id:hunter2@shop/a", {}, "no valid bucket"],
  ["s3://127.0.0.1:9000/shop", {}, "no valid bucket"],
  ["s3://shop/a/../b", {}, "the prefix"],
  ["s3://shop//a", {}, "the prefix"],
  ["s3://shop/a?secret=hunter2", {}, "the prefix"],
  ["s3://shop", { AWS_SECRET_ACCESS_KEY: undefined }, "needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"],
  ["s3://shop", { AWS_SESSION_TOKEN: "hunter2\nmore" }, "AWS_SESSION_TOKEN has a line break"],
  ["s3://shop", { AWS_REGION: "example.com/" }, "not the name of a region"],
  ["s3://shop", { AWS_ENDPOINT_URL: "127.0.0.1:9000" }, "AWS_ENDPOINT_URL is not the URL"],
  ["s3://shop", { AWS_ENDPOINT_URL_S3: "http://id:hunter2@127.0.0.1" }, "AWS_ENDPOINT_URL_S3 is not the URL"],
])("%s with %j is refused without its secret", (address, env, reason) => {
  expect(() => settingsOf(address, env)).toThrow(reason);
  expect(() => settingsOf(address, env)).not.toThrow("hunter2");
});
