// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { createTlsContextCache } from "../../../../src/runtime/net/authorities.ts";
import { probePluginOf, probePlugins } from "../../../../src/steering/plugins/gen/probe-plugins.ts";
import { startProbes } from "../../../../src/steering/plugins/registry.ts";
import { deadPort, serveHttp, serveSilence, target } from "./servers.ts";

test("each probe plug-in is found by its kinds and has a folder with a README", () => {
  assert.deepEqual(new Set(Object.values(probePluginOf)), new Set(probePlugins));
  for (const [kind, plugin] of Object.entries(probePluginOf)) {
    assert.ok((plugin.kinds as readonly string[]).includes(kind), kind);
  }
  for (const { kinds } of probePlugins) {
    const readme = new URL(
      `../../../../src/steering/plugins/probe-${kinds[0]}/README.md`,
      import.meta.url,
    );
    assert.ok(existsSync(readme), kinds[0]);
  }
});

test("a target is probed by the plug-in of its kind", async (t) => {
  const probes = startProbes({ secureContext: createTlsContextCache() });
  t.after(() => probes.retain(new Set()));
  const silent = await serveSilence(t);
  const web = await serveHttp(t, (_, response) => void response.end());
  const reason = async (port: number, kind: "http" | "tcp" | "grpc") =>
    (await probes.run(target(port, { kind, timeoutMs: 3000 }))).reason;
  assert.equal(await reason(silent.port, "tcp"), "connected");
  assert.equal(await reason(web, "http"), "status 200");
  assert.equal(await reason(await deadPort(), "grpc"), "connection refused");
});
