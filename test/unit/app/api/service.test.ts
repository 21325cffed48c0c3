// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createApiService } from "../../../../src/app/api/service.ts";
import type { Configuration } from "../../../../src/reconciler/reload/configuration.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { ask, view } from "./sample.ts";

function serviceIn(t: TestContext, api: { address: string; port: number } | null) {
  const stateFolder = mkdtempSync(join(tmpdir(), "azimuth-api-"));
  t.after(() => rmSync(stateFolder, { recursive: true }));
  const log = createLog({ thread: "control", destination: { write: () => {} } });
  const listen = api && ({ ...api, family: 4, every: false } as const);
  return createApiService({
    node: { api: listen, name: "ns1", stateFolder },
    configuration: { state: { loaded: { node: {} } } } as unknown as Configuration,
    log,
  });
}

test("the service reports its listen addresses and counts refused requests", async (t) => {
  const service = serviceIn(t, { address: "127.0.0.1", port: 0 });
  assert.equal(service.statusPart().api, null);
  service.configured();
  const api = await service.open(view(), false);
  t.after(() => api.close());
  assert.equal(service.statusPart().api?.url, api.addresses[0]);
  const refused = () =>
    service.metrics()[0]?.samples.find(({ labels }) => labels["reason"] === "origin")?.value;
  assert.equal(refused(), 0);
  await ask(api.addresses[0]!, "/metrics", { headers: { host: "evil.example" } });
  assert.equal(refused(), 1);
});

test("without an address only the control socket is open", async (t) => {
  const service = serviceIn(t, null);
  const api = await service.open(view(), false);
  t.after(() => api.close());
  assert.equal(api.addresses.length, 1);
  assert.match(api.addresses[0]!, /^unix:/);
  assert.equal(service.statusPart().api, null);
});
