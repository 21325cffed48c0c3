// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { severityOf } from "../../../../src/base/common/faults.ts";
import { checkConfig } from "../../../../src/reconciler/offline/check-config.ts";
import { listCredentialFaults } from "../../../../src/reconciler/reload/certificates.ts";
import { watchCertificates } from "../../../../src/reconciler/reload/expiries.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import type { NodeConfig } from "../../../../src/state/config/node.ts";
import {
  newAuthority,
  newCertificate,
  newExpiredCertificate,
  type Pem,
  skipTls,
} from "../../../support/certificates.ts";
import { createFolder } from "../../../support/control.ts";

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
  const watch = watchCertificates(
    "cluster",
    () => node,
    { credentialFaults: [] },
    log,
    () => now,
  );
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

const SECTIONS = {
  dns: 'tls: { certificate: c.pem, key: k.pem, listen: ["127.0.0.1:0"] }',
  api: "apiAccess: { certificate: c.pem, key: k.pem }",
};

function createConfig(t: TestContext, use: keyof typeof SECTIONS) {
  const { write } = createFolder(t);
  const config = write("azimuth.yaml", `node: { ${SECTIONS[use]} }\nzones: {}\n`);
  const install = ({ certificate, key }: Pem): string => {
    write("k.pem", key);
    return write("c.pem", certificate);
  };
  return { config, install };
}

for (const [use, metric] of [
  ["dns", "azimuth_tls_certificate_expiry_timestamp_seconds"],
  ["api", "azimuth_api_certificate_expiry_timestamp_seconds"],
] as const) {
  test(`${use}: check warns of an expired and an expiring certificate`, {
    skip: skipTls,
  }, async (t) => {
    const { config, install } = createConfig(t, use);
    const found = async () =>
      (await checkConfig(config)).faults.map(
        (one) => `${severityOf(one)} ${one.key} ${one.detail}`,
      );
    install(newExpiredCertificate());
    assert.match((await found()).join("\n"), /^warning CERTIFICATE_EXPIRY .*c\.pem has expired.*$/);
    install(newCertificate());
    assert.deepEqual(await found(), []);
    const later = Date.now() + 25 * 86_400_000;
    t.mock.method(Date, "now", () => later);
    assert.match((await found()).join("\n"), /^warning CERTIFICATE_EXPIRY .*c\.pem expires at.*$/);
  });

  test(`${use}: warning and metric follow the certificate in use`, { skip: skipTls }, (t) => {
    const { config, install } = createConfig(t, use);
    const [expired, valid] = [newExpiredCertificate(), newCertificate()];
    const file = install(expired);
    const loaded = loadConfig(config, { defaultCountryFile: "" }).value!;
    const state = { credentialFaults: listCredentialFaults(loaded) };
    const watch = watchCertificates(use, () => loaded.node, state, { warn() {} });
    const assertShows = ({ certificate }: Pem, warnings: number): void => {
      state.credentialFaults = listCredentialFaults(loaded);
      const value = new X509Certificate(certificate).validToDate.getTime() / 1000;
      const families = watch.families().map(({ name, samples }) => ({ name, samples }));
      assert.deepEqual(families, [{ name: metric, samples: [{ labels: { file }, value }] }]);
      assert.deepEqual([watch.warnings().length, watch.symptoms().length], [warnings, warnings]);
    };
    assertShows(expired, 1);
    // The listeners refuse a new certificate beside the old key.
    install({ certificate: valid.certificate, key: expired.key });
    assertShows(expired, 1);
    install(valid);
    assertShows(valid, 0);
  });
}
