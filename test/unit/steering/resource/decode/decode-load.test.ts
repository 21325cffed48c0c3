// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { CONFIG, createFolder, desiredState } from "../../../../support/control.ts";
import { configWith, expectMarked } from "../../../../support/marked-config.ts";

test("a load has its defaults, and absolute paths", (t) => {
  const { folder } = createFolder(t);
  const loads = (rows: string) => {
    const text = CONFIG.replace("pools:", `loads:\n${rows}\npools:`);
    return desiredState(folder, text).loads!;
  };
  const [quick] = loads("  a: { load: requests, intervalMs: 500 }");
  assert.equal(quick!.timeoutMs, 500);
  const [agent, page] = loads(`  a: { load: requests }
  b: { format: prometheus, load: 'up{a="b"}', tls: true, host: Edge.Example, ca: ca.pem, tokenFile: token }`);
  assert.deepEqual(agent, {
    ...{ id: "a", format: "agent", load: "requests", rate: false, capacity: "", tokenFile: "" },
    ...{ port: 8080, path: "/load", host: "", tls: false, verify: true, ca: "" },
    ...{ certificate: "", key: "" },
    ...{ intervalMs: 5000, timeoutMs: 2000 },
  });
  assert.equal(page!.path, "/metrics");
  assert.deepEqual([page!.ca, page!.tokenFile], [`${folder}/ca.pem`, `${folder}/token`]);
});

test("conflicting keys are reported at their position", () => {
  const details = expectMarked(
    configWith({
      probes: `probes: { web: { kind: http } }
loads:
  metric: { format: prometheus, load: <CONFIG_VALUE>'up{job}' }
  limit: { format: prometheus, load: up, capacity: <CONFIG_VALUE>'a b' }
  plain: { load: requests, verify: <CONFIG_KEYS_EXCLUSIVE>false }
  both: { load: requests, tls: true, verify: false, ca: <CONFIG_KEYS_EXCLUSIVE>ca.pem }
  half: { load: requests, tls: true, host: a.example, certificate: <CONFIG_KEY_MISSING>a.pem }
  slow: { load: requests, intervalMs: 1000, timeoutMs: <CONFIG_VALUE>2000 }
  <CONFIG_PROBE_HOST>name: { load: requests, tls: true }
  none: <CONFIG_KEY_MISSING>{ format: json }`,
    }),
  );
  assert.match(details.join("\n"), /loads\.metric\.load is "up\{job\}": not a metric with labels/);
});
