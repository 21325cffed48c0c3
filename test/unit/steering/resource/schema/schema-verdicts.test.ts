// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Fault } from "../../../../../src/base/common/faults.ts";
import { decodeProbe } from "../../../../../src/steering/resource/decode/decode-probes.ts";
import { probeFields } from "../../../../../src/steering/resource/schema/schema-probes.ts";

function decode(written: object) {
  const faults: Fault[] = [];
  const probe = decodeProbe("p", probeFields.parse(written), {
    raw: { probes: { p: written } },
    placeOf: () => ({ file: "", line: 0, column: 0 }),
    resolvePath: (path) => `/etc/${path}`,
    faults,
  });
  return { probe, details: faults.map(({ detail }) => detail).join("\n") };
}

test("the probe kinds for external verdicts have their own defaults", () => {
  const { probe, details } = decode({ kind: "file", file: "v", fall: 2 });
  assert.deepEqual([probe.rise, probe.fall, probe.retries, details], [1, 2, 0, ""]);
  assert.deepEqual(probe.file, { path: "/etc/v", written: "v" });
  assert.equal(decode({ kind: "command", command: ["a"] }).probe.timeoutMs, 2000);
});

test("a command names no other folder, and keys of other kinds are refused", () => {
  for (const program of ["/bin/sh", "../sh", "..", "check --all", "{host}", ""]) {
    assert.match(decode({ kind: "command", command: [program] }).details, /is not a file name/);
  }
  assert.match(decode({ kind: "file" }).details, /needs the key file/);
  assert.match(decode({ kind: "push", rise: 2 }).details, /a push probe has no rise/);
  assert.match(decode({ kind: "tcp", command: ["a"] }).details, /a tcp probe has no command/);
});
