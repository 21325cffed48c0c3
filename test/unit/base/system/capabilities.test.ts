// SPDX-License-Identifier: Apache-2.0
/** slow/steering/probes-capabilities.test.ts checks the same for command probes. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";

const PLUGINS = import.meta.resolve("../../../../src/runtime/sources/kubernetes/exec.ts");
const skip = process.getuid?.() !== 0 && "needs root";

test("a credential plugin gets none of the server's ambient capabilities", { skip }, () => {
  const args = ["-En", 's/^CapAmb:\\s(.*)/{"status":{"token":"\\1"}}/p', "/proc/self/status"];
  const exec = JSON.stringify({ command: "sed", args, env: [] });
  const server = `const { createCredentialPlugin } = await import(${JSON.stringify(PLUGINS)});
    console.log((await createCredentialPlugin("/").get(${exec}, "", "")).token);`;

  const rights = ["--inh-caps=+net_raw,+chown", "--ambient-caps=+net_raw,+chown"];
  const words = [...rights, process.execPath, "--input-type=module", "--eval", server];
  assert.match(execFileSync("setpriv", words, { encoding: "utf8" }), /^0+\n$/);
});
