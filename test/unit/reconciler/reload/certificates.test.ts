// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkConfig } from "../../../../src/reconciler/offline/check-config.ts";
import {
  authorityFaults,
  certificateFaults,
  listCredentialFaults,
} from "../../../../src/reconciler/reload/certificates.ts";
import { listKeyFiles } from "../../../../src/state/config/bounds.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { newIntermediate } from "../../../support/authority.ts";
import {
  newCertificate,
  newExpiredCertificate,
  skipTls as skip,
} from "../../../support/certificates.ts";
import { createFolder } from "../../../support/control.ts";

test("check finds a certificate that could not be used; both files are watched", {
  skip,
}, async (t) => {
  const { write } = createFolder(t);
  const config = write(
    "azimuth.yaml",
    'node: { tls: { certificate: c.pem, key: k.pem, listen: ["127.0.0.1:0"] } }\nzones: {}\n',
  );
  const pem = newCertificate();
  const certificate = write("c.pem", pem.certificate);
  const key = write("k.pem", "nothing");
  const loaded = loadConfig(config, { defaultCountryFile: "" }).value!;
  assert.ok(loaded.files.includes(certificate) && loaded.files.includes(key));
  const [fault] = certificateFaults(loaded.node);
  assert.deepEqual([fault!.key, fault!.place.file], ["TLS_CERTIFICATE", certificate]);
  assert.ok((await checkConfig(config)).faults.some((one) => one.key === "TLS_CERTIFICATE"));
  write("k.pem", pem.key);
  assert.deepEqual(certificateFaults(loaded.node), []);
  assert.deepEqual(certificateFaults({ tls: { ...loaded.node.tls, files: null } }), []);
});

test("check finds unusable client CAs and an unusable API certificate", async (t) => {
  const { write } = createFolder(t);
  const files = "certificate: c.pem, key: k.pem, clientCa: ca.pem";
  const config = write("azimuth.yaml", `node: { apiAccess: { ${files} } }\nzones: {}\n`);
  const ca = write("ca.pem", "nothing");
  const loaded = loadConfig(config, { defaultCountryFile: "" }).value!;
  assert.ok(loaded.files.includes(ca));
  const keys = listCredentialFaults(loaded).map(({ key }) => key);
  assert.deepEqual(keys, ["TLS_CERTIFICATE", "API_CLIENT_CA"]);
});

test("check finds unusable CAs and an unusable secret of a webhook", (t) => {
  const { write } = createFolder(t);
  const webhook = "url: 'https://ops.example.org/in', secretFile: hook.secret, ca: ca.pem";
  const config = write("azimuth.yaml", `node: { webhooks: { ops: { ${webhook} } } }\nzones: {}\n`);
  const files = [write("ca.pem", "nothing"), write("hook.secret", "c2hvcnQ=")];
  const loaded = loadConfig(config, { defaultCountryFile: "" }).value!;
  assert.ok(files.every((file) => loaded.files.includes(file)));
  const faults = listCredentialFaults(loaded);
  assert.deepEqual(
    faults.map(({ key, place }) => [key, place.file]),
    [
      ["WEBHOOK_CA", files[0]],
      ["SECRET_FILE", files[1]],
    ],
  );
  assert.equal(faults[1]!.detail, "webhook ops: the secret has less than 16 bytes");
});

test("check finds unusable CAs and an unusable secret of a provider", (t) => {
  const { write } = createFolder(t);
  const oidc = "issuer: 'https://id.example', clientId: a, secretFile: key, ca: ca.pem, groups: {}";
  const access = `loopbackRole: none, publicUrl: 'https://ns1.example', oidc: { ${oidc} }`;
  const config = write("azimuth.yaml", `node: { apiAccess: { ${access} } }\nzones: {}\n`);
  const files = [write("ca.pem", "nothing"), write("key", "two\nlines")];
  const loaded = loadConfig(config, { defaultCountryFile: "" }).value!;
  assert.ok(files.every((file) => loaded.files.includes(file)));
  assert.deepEqual(
    listCredentialFaults(loaded).map(({ key, place }) => `${key} ${place.file}`),
    [`API_PROVIDER_CA ${files[0]}`, `SECRET_FILE ${files[1]}`],
  );
});

test("check finds unusable CAs and an unusable secret of a database", (t) => {
  const { write } = createFolder(t);
  const row = "file: city.mmdb, url: 'https://vendor.example/', secretFile: key, ca: ca.pem";
  const config = write("azimuth.yaml", `node: { databases: { city: { ${row} } } }\nzones: {}\n`);
  const files = [write("ca.pem", "nothing"), write("key", "two words")];
  const faults = listCredentialFaults(loadConfig(config, { defaultCountryFile: "" }).value!);
  assert.deepEqual(
    faults.map(({ key, place }) => `${key} ${place.file}`),
    [`DATABASE_CA ${files[0]}`, `SECRET_FILE ${files[1]}`],
  );
});

test("check finds unusable CAs of a probe", { skip }, async (t) => {
  const { write } = createFolder(t);
  const config = write(
    "azimuth.yaml",
    "probes: { web: { kind: https, ca: ca.pem }, any: { kind: https, verify: false } }\n" +
      "remotes: { up: { addresses: [192.0.2.1], tls: { hostname: up.example, ca: up.pem } } }\nzones: {}\n",
  );
  const { state, files } = loadConfig(config, { defaultCountryFile: "" }).value!;
  assert.ok(
    files.some((file) => file.endsWith("up.pem")),
    "it is watched",
  );
  assert.deepEqual(
    authorityFaults(state).map((one) => one.key),
    ["PROBE_CA", "REMOTE_CA"],
  );
  assert.ok((await checkConfig(config)).faults.some((one) => one.key === "PROBE_CA"));
  for (const name of ["ca.pem", "up.pem"]) write(name, newCertificate().certificate);
  assert.deepEqual(authorityFaults(state), []);
});

test("the client certificate of a remote is checked, and counts as a key file", { skip }, (t) => {
  const { write } = createFolder(t);
  const config = write(
    "azimuth.yaml",
    "remotes: { up: { addresses: [192.0.2.1], tls: { hostname: up.example, certificate: c.pem, key: k.pem } } }\nzones: {}\n",
  );
  const { node, state } = loadConfig(config, { defaultCountryFile: "" }).value!;
  const keys = () => listCredentialFaults({ node, state }).map((one) => one.key);

  const pem = newCertificate();
  write("c.pem", pem.certificate);
  const keyFile = write("k.pem", newCertificate().key);
  assert.deepEqual(keys(), ["REMOTE_CERTIFICATE"]);
  write("k.pem", pem.key);
  assert.deepEqual(keys(), []);

  assert.ok(listKeyFiles({ node, state }).includes(keyFile), "no revision may include it");
});

test("a client certificate without clientAuth gets a warning", { skip }, (t) => {
  const { folder, write } = createFolder(t);
  const own = "certificate: c.pem, key: k.pem";
  const etcd = `etcd: { endpoints: ["https://192.0.2.1:2379"], ${own} }`;
  const authority = newIntermediate(folder);
  write("ca.pem", authority.certificate);

  for (const usages of ["serverAuth", "serverAuth,clientAuth"]) {
    const pem = authority.issue("ns1", usages);
    write("c.pem", pem.certificate);
    write("k.pem", pem.key);
    for (const section of [
      `remotes: { up: { addresses: [192.0.2.1], tls: { hostname: up.example, ${own} } } }`,
      `loads: { agent: { load: cpu, tls: true, ${own} } }`,
      `node: { cluster: { ${etcd} } }`,
      `node: { name: ns1, cluster: { servers: { ns1: "192.0.2.1:5301" }, ca: ca.pem, ${own} } }`,
    ]) {
      const loaded = loadConfig(write("azimuth.yaml", `${section}\nzones: {}`), {
        defaultCountryFile: "",
      }).value!;
      const keys = listCredentialFaults(loaded).map(({ key }) => key);
      assert.deepEqual(keys, usages === "serverAuth" ? ["TLS_CLIENT_USAGE"] : [], section);
    }
  }
});

test("a rule with a certificate gets a warning without node.tls.clientCa", (t) => {
  const config = createFolder(t).write(
    "azimuth.yaml",
    "zones: { example.org: { file: zone, allowTransfer: [{ certificate: ns2.example.net }] } }\n",
  );
  const { node, state } = loadConfig(config, { defaultCountryFile: "" }).value!;
  assert.deepEqual(
    listCredentialFaults({ node, state }).map((one) => one.key),
    ["TLS_CLIENT_CA_MISSING"],
  );
});

test("a secondary that must use TLS gets a warning without a listener for it", (t) => {
  const config = createFolder(t).write(
    "azimuth.yaml",
    `remotes: { ns2: { addresses: ["192.0.2.2"], tls: { hostname: ns2.example.net } } }
zones: { example.org: { file: zone, allowTransfer: [ns2] } }`,
  );
  const { value, faults } = loadConfig(config, { defaultCountryFile: "" });
  assert.ok(value, JSON.stringify(faults));
  assert.deepEqual(
    listCredentialFaults(value).map(({ key }) => key),
    ["TLS_LISTENER_MISSING"],
  );
});

test("check finds unusable files for load requests", { skip }, (t) => {
  const { write } = createFolder(t);
  const config = write(
    "azimuth.yaml",
    "loads:\n  own: { load: cpu, tls: true, host: a.example, certificate: c.pem, key: k.pem, tokenFile: t }\nzones: {}\n",
  );
  const { node, state, files } = loadConfig(config, { defaultCountryFile: "" }).value!;
  const keys = () => listCredentialFaults({ node, state }).map((one) => one.key);
  const pem = newCertificate();
  write("c.pem", pem.certificate);
  write("k.pem", newCertificate().key);
  write("t", "two words");
  assert.equal(files.filter((file) => /\/(?:c\.pem|k\.pem|t)$/.test(file)).length, 3);
  assert.deepEqual(keys(), ["LOAD_CERTIFICATE", "SECRET_FILE"]);
  write("k.pem", pem.key);
  write("t", "token\n");
  assert.deepEqual(keys(), []);
});

test("check finds certificates of a cluster that cannot be used", { skip }, async (t) => {
  const { write } = createFolder(t);
  const files = "certificate: c.pem, key: k.pem, ca: ca.pem";
  const check = async (cluster: string, anywhere = false) => {
    const node = `node: { name: edge1, cluster: { ${cluster} } }\nzones: {}\n`;
    const { faults } = await checkConfig(write("azimuth.yaml", node), anywhere);
    return faults.filter(({ key }) => key === "CLUSTER_CERTIFICATE").map(({ detail }) => detail);
  };
  const follow = `follow: { ns1: "192.0.2.1:5301" }, ${files}`;
  const [own = "", trusted = ""] = await check(follow);
  assert.match(own, /c\.pem: /);
  assert.match(trusted, /ca\.pem: /);
  assert.equal((await check(`servers: { edge1: "192.0.2.1:5301" }, ${files}`)).length, 2);
  const etcd = 'etcd: { endpoints: ["https://192.0.2.1:2379"], ca: etcd.pem }';
  assert.equal((await check(`${etcd}, listen: "192.0.2.1:5301", ${files}`)).length, 3);
  // `azimuth apply` may run on any machine.
  assert.deepEqual(await check(follow, true), []);

  const pem = newCertificate("other");
  for (const name of ["c.pem", "ca.pem"]) write(name, pem.certificate);
  const key = write("k.pem", pem.key);
  assert.match((await check(follow)).join(), /c\.pem is not for edge1 \(node\.name\)$/);
  const mine = newCertificate("edge1");
  write("c.pem", mine.certificate);
  assert.match((await check(follow)).join(), /k\.pem does not belong to /);
  write("k.pem", mine.key);
  assert.deepEqual(await check(follow), []);
  const expired = newExpiredCertificate("edge1");
  write("c.pem", expired.certificate);
  write("k.pem", expired.key);
  assert.match((await check(follow)).join(), /c\.pem is only valid from .* to /);
  const config = write("azimuth.yaml", `node: { name: edge1, cluster: { ${follow} } }\n`);
  const { files: watched } = loadConfig(config, { defaultCountryFile: "" }).value!;
  assert.ok(watched.includes(key), "it is watched");
});

test("probes that cannot be sent are warnings; the files of their secrets are watched", (t) => {
  const { write } = createFolder(t);
  const probes = "{ ping: { kind: icmp }, web: { kind: http, tokenFile: token } }";
  const config = write("azimuth.yaml", `probes: ${probes}\nzones: {}\n`);
  const token = write("token", "two words");
  const loaded = loadConfig(config, { defaultCountryFile: "" }).value!;
  assert.ok(loaded.files.includes(token));
  const { env } = process;
  t.after(() => Object.assign(process, { env }));
  process.env = { ...env, AZIMUTH_NATIVE: "off" };
  const keys = () => listCredentialFaults(loaded).map(({ key }) => key);
  assert.deepEqual(keys(), ["PROBE_ICMP", "PROBE_SECRET"]);
  write("token", "one-word");
  assert.deepEqual(keys(), ["PROBE_ICMP"]);
});

test("a command that cannot be started is a warning", (t) => {
  const { write } = createFolder(t);
  const details = (node: string): string => {
    const text = `node: { ${node} }\nprobes: { own: { kind: command, command: [sh] } }\nzones: {}\n`;
    const loaded = loadConfig(write("azimuth.yaml", text), { defaultCountryFile: "" }).value!;
    return listCredentialFaults(loaded)
      .map(({ key, detail }) => `${key} ${detail}`)
      .join();
  };
  assert.match(details(""), /^PROBE_COMMAND .*set node\.commands/);
  assert.match(details("commands: ."), /sh is missing or not executable/);
  assert.equal(details("commands: /bin"), "");
});
