// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { servePlainly } from "../../../../src/app/cli/plain-serve.ts";

const terminal = {
  err: () => {},
  exists: (path: string) => path === "/etc/azimuth/azimuth.yaml",
  folder: "/here",
};

async function served(...args: string[]): Promise<string | null> {
  let config = "";
  const serve = async (given: string) => {
    config = given;
    return 7;
  };
  const code = await servePlainly({ serve }, args, terminal);
  return code === 7 ? config : code;
}

test("serve uses the named configuration, or else the default path", async () => {
  assert.equal(await served("a.yaml"), "/here/a.yaml");
  assert.equal(await served("--config", "/a.yaml"), "/a.yaml");
  assert.equal(await served("-c", "a.yaml"), "/here/a.yaml");
  assert.equal(await served(), "/etc/azimuth/azimuth.yaml");
});

test("any other arguments are left to the full parser", async () => {
  const lines = [
    "--help",
    "-h",
    "--config=a",
    "--config",
    "-",
    "a b",
    "-c a b",
    "--json a",
    "a --json",
  ];
  for (const line of lines) assert.equal(await served(...line.split(" ")), null, line);
});

test("an error becomes an exit code", async () => {
  const serve = () => Promise.reject(Object.assign(new Error("x"), { code: "EACCES", path: "/a" }));
  assert.equal(await servePlainly({ serve }, ["a"], terminal), 1);
});
