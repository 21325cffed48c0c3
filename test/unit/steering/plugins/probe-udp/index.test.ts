// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { probeUdp } from "../../../../../src/steering/plugins/probe-udp/index.ts";
import { assertReadme } from "../readme.ts";
import { deadPort, serveUdp, startProbe, target } from "../servers.ts";

test("the plug-in's README names each option, and its examples are valid probes of its kind", () => {
  assert.equal(probeUdp.kinds[0], "udp");
  assertReadme(probeUdp);
});

for (const host of ["127.0.0.1", "::1"]) {
  test(`the first answer decides: ${host}`, async (t) => {
    const port = await serveUdp(t, (request) => (request[0] === 0 ? [] : [request]), host);
    const runner = startProbe(t, probeUdp);
    const ask = async (sendHex: string, fields = {}) => {
      const result = await runner.run(target(port, { kind: "udp", sendHex, ...fields }, host));
      return `${result.passed} ${result.reason}`;
    };
    assert.equal(await ask("6f6b", { expect: "ok" }), "true answered");
    assert.equal(await ask("01"), "true answered");
    assert.equal(
      await ask("0102", { expectHex: "03" }),
      "false 2 bytes without the expected answer",
    );
    assert.equal(await ask("00", { timeoutMs: 20 }), "false no answer within 20 ms");
  });
}

test("a closed port fails at once, and no socket stays open", async (t) => {
  const runner = startProbe(t, probeUdp);
  const closed = target(await deadPort(), { kind: "udp", sendHex: "01" });
  const open = () => readdirSync("/proc/self/fd").length;
  const before = open();
  const results = await Promise.all(Array.from({ length: 20 }, () => runner.run(closed)));
  assert.deepEqual(new Set(results.map(({ reason }) => reason)), new Set(["connection refused"]));
  assert.equal(open(), before);
});
