// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { userInfo } from "node:os";
import { test } from "node:test";
import { isColoured } from "../../../../src/runtime/terminal/terminal.ts";
import { fakeTerminal } from "../../app/cli/fake.ts";

test("colours are for terminals, unless NO_COLOR is set; --color takes precedence", () => {
  const shown = fakeTerminal({ outIsTerminal: true });
  assert.equal(isColoured(shown, "out", "auto"), true);
  assert.equal(isColoured(shown, "err", "auto"), false);
  assert.equal(isColoured(shown, "out", "never"), false);
  assert.equal(isColoured(shown, "err", "always"), true);
  const plain = fakeTerminal({ outIsTerminal: true, environment: { NO_COLOR: "1" } });
  assert.equal(isColoured(plain, "out", "auto"), false);
  assert.equal(isColoured(plain, "out", "always"), true);
});

test("the user is the logged-in one, also under sudo", () => {
  const url = new URL("../../../../src/runtime/terminal/terminal.ts", import.meta.url).href;
  const code = `import(${JSON.stringify(url)}).then(({ processTerminal }) => {
    const t = processTerminal();
    t.out(t.user());
  })`;
  const env = { ...process.env, SUDO_USER: "ops" };
  const { stdout } = spawnSync(process.execPath, ["-e", code], { encoding: "utf8", env });
  assert.equal(stdout, process.getuid!() === 0 ? "ops" : userInfo().username);
});

test("a closed output pipe does not keep the command from finishing", () => {
  const url = new URL("../../../../src/runtime/terminal/terminal.ts", import.meta.url).href;
  const code = `import(${JSON.stringify(url)}).then(({ processTerminal }) => {
    const t = processTerminal();
    for (let i = 0; i < 50_000; i += 1) t.out("a line that nobody reads\\n");
    process.stdout.once("error", () => setImmediate(() => t.out("more") ?? t.finish(1)));
  })`;
  const command = `"$0" -e '${code}' | head -n 1; echo "\${PIPESTATUS[0]}"`;
  const { stdout, stderr } = spawnSync("bash", ["-c", command, process.execPath], {
    encoding: "utf8",
  });
  assert.equal(stderr, "");
  assert.equal(stdout, "a line that nobody reads\n1\n");
});
