// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { createCredentialPlugin } from "../../../../../src/runtime/sources/kubernetes/exec.ts";
import { newFolder } from "../../../../support/steering/sources.ts";

const { signal } = new AbortController();
const apiVersion = "client.authentication.k8s.io/v1";
const script = (text: string, env: { name: string; value: string }[] = []) => ({
  apiVersion,
  command: "sh",
  args: ["-c", text],
  env,
});

test("a plugin runs again only when its credential has expired or was refused", async (t) => {
  const file = newFolder(t);
  const plugin = createCredentialPlugin(file(""), signal);
  const get = (year: number) => {
    const status = { token: "t", expirationTimestamp: `${year}-01-01T00:00:00Z` };
    const env = [{ name: "OUT", value: JSON.stringify({ status }) }];
    return plugin.get(
      script(`echo "$KUBERNETES_EXEC_INFO" >>${file("runs")}; echo "$OUT"`, env),
      "",
      "",
    );
  };
  const runs = () => readFileSync(file("runs"), "utf8").trim().split("\n");
  assert.equal((await Promise.all([get(2999), get(2999)]))[1].token, "t");
  await get(2999);
  assert.deepEqual(
    runs().map((run) => JSON.parse(run).spec),
    [{ interactive: false }],
  );
  plugin.forget();
  for (const year of [2999, 2000, 2000]) await get(year);
  assert.equal(runs().length, 4);
});

test("a plugin that fails is reported without its output", async (t) => {
  const plugin = createCredentialPlugin(newFolder(t)(""), signal);
  const get = (text: string, more = {}) => plugin.get({ ...script(text), ...more }, "", "");
  await assert.rejects(
    get("echo secret >&2; exit 3"),
    /sh exited with status 3; run it as the server's user to see why$/,
  );
  await assert.rejects(get("echo secret"), /printed no ExecCredential: not valid JSON$/);
  await assert.rejects(get("", { command: "./none" }), /cannot be started: no such file/);
  await assert.rejects(get("", { interactiveMode: "Always" }), /needs a terminal/);
});
