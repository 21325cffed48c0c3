// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { join } from "node:path";
import { test } from "node:test";
import type { NodeConfig } from "../../../../../src/config/node.ts";
import { watchClusterCertificates } from "../../../../../src/features/cluster/control/certificates.ts";
import { newAuthority, skipTls } from "../../../../support/certificates.ts";
import { createFolder } from "../../../../support/control.ts";

test("certificates of a cluster have a metric, and a warning before they expire", {
  skip: skipTls,
}, (t) => {
  const { folder, write } = createFolder(t);
  const { ca, servers } = newAuthority(["ns1"]);
  const { certificate } = servers.get("ns1")!;
  write("own.pem", certificate);
  write("ca.pem", ca);
  const files = { certificate: join(folder, "own.pem"), ca: join(folder, "ca.pem") };
  const endMs = new X509Certificate(certificate).validToDate.getTime();
  const logged: unknown[] = [];
  let now = Date.now();
  const log = { warn: (text: unknown) => void logged.push(text) };
  const node = { cluster: { files } } as unknown as NodeConfig;
  const watch = watchClusterCertificates(node, { credentialFaults: [] }, log, () => now);
  assert.deepEqual(watch.warnings(), []);
  const { samples } = watch.families()[0]!;
  assert.deepEqual(
    samples.map(({ labels }) => labels["file"]),
    [files.certificate, files.ca],
  );
  assert.equal(samples[0]!.value, endMs / 1000);

  now = endMs - 30_000;
  assert.match(watch.warnings()[0]!, /own\.pem expires at .*: renew it/);
  assert.deepEqual(watch.warnings(), logged, "each is logged once");
  now = endMs + 1;
  assert.match(watch.warnings()[0]!, /own\.pem has expired/);
});
