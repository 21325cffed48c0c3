// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeApi } from "../../../../../src/state/config/node/api.ts";
import { expectMarked, loadText } from "../../../../support/marked-config.ts";

const hash = "AB".repeat(32);

test("the API listens anywhere, and a wildcard is one socket for both families", () => {
  assert.equal(decodeApi("off"), null);
  assert.deepEqual(decodeApi("192.0.2.1:8443"), {
    ...{ family: 4, address: "192.0.2.1", port: 8443, every: false },
  });
  assert.equal(decodeApi("*:8443")?.address, "::");
  assert.equal(decodeApi("0.0.0.0:8443")?.address, "0.0.0.0");
});

test("tokens are hashes or files, and paths are absolute", () => {
  const { value } = loadText(
    `zones: {}
node: { apiAccess: { tokens: { a: { role: read, sha256: ${hash} }, b: { role: admin, file: b } } } }`,
  );
  const [a, b] = value!.node.apiAccess!.tokens;
  assert.deepEqual(a, { id: "a", role: "read", sha256: hash.toLowerCase(), file: "" });
  assert.ok(b!.file.startsWith("/") && b!.file.endsWith("/b"));
});

test("missing and surplus options are reported at their place", () => {
  const access = (text: string) => expectMarked(`node: { apiAccess: ${text} }`);
  access("<CONFIG_KEY_MISSING>{ certificate: a.pem }");
  access("{ clients: <CONFIG_KEY_MISSING>{ a: admin } }");
  access("{ tokens: { a: <CONFIG_KEY_MISSING>{ role: admin } } }");
  access(`{ tokens: { a: { role: admin, sha256: ${hash}, file: <CONFIG_KEYS_EXCLUSIVE>a } } }`);
});

test("sign-in needs a public address, TLS, and a loopback address that allows no changes", () => {
  const oidc = (issuer = "'https://id.example'") =>
    `{ issuer: ${issuer}, clientId: a, secretFile: a, groups: { ops: admin } }`;
  const access = (text: string) => expectMarked(`node: { apiAccess: { ${text} } }`);
  const closed = "loopbackRole: none, publicUrl: 'https://ns1.example'";

  access(`${closed}, oidc: ${oidc()}`);
  access(`loopbackRole: read, publicUrl: 'http://[::1]:1', oidc: ${oidc("'http://localhost'")}`);
  access(`loopbackRole: none, oidc: <CONFIG_KEY_MISSING>${oidc()}`);
  access(
    `loopbackRole: operate, publicUrl: 'https://ns1.example', oidc: <CONFIG_KEYS_EXCLUSIVE>${oidc()}`,
  );
  access(`loopbackRole: none, publicUrl: <CONFIG_VALUE>'http://ns1.example', oidc: ${oidc()}`);
  for (const issuer of ["id.example", "http://127.example", "https://id.example/.well-known/x"])
    access(`${closed}, oidc: ${oidc(`<CONFIG_VALUE>'${issuer}'`)}`);

  const proxied = `loopbackRole: none, publicUrl: 'https://ops.example/dns', oidc: ${oidc()}`;
  const { value } = loadText(`zones: {}\nnode: { apiAccess: { ${proxied} } }`);
  assert.equal(value!.node.apiAccess!.oidc!.consoleUrl, "https://ops.example/dns/");
});

test("an API needs no users in the configuration, since the store may have tokens", () => {
  expectMarked("node: { api: 0.0.0.0:8443 }");
  expectMarked("node: { api: 127.0.0.1:8443 }");
  expectMarked(
    `node: { api: "*:8443", apiAccess: { tokens: { a: { role: operate, sha256: ${hash} } } } }`,
  );
});

test("by default only a loopback address without a proxy opens anything", () => {
  const decode = (node: string) => {
    const { loopbackRole, withoutToken } = loadText(`zones: {}\nnode: { ${node} }`).value!.node
      .apiAccess!;
    return `${loopbackRole} ${withoutToken}`;
  };
  assert.equal(decode(""), "none select");
  assert.equal(decode("api: 0.0.0.0:8443"), "none nothing");
  assert.equal(decode("apiAccess: { publicUrl: 'https://ops.example' }"), "none nothing");
  assert.equal(decode("apiAccess: { withoutToken: health }"), "none health");
});

test("a proxy is known by its origin", () => {
  const { value } = loadText(
    'zones: {}\nnode: { apiAccess: { publicUrl: "https://Ops.example:443/dns/" } }',
  );
  assert.equal(value?.node.apiAccess?.publicOrigin, "https://ops.example");
  expectMarked("node: { apiAccess: { publicUrl: <CONFIG_VALUE>ops.example } }");
});

test("clients have rights as tokens do, and an open loopback address is reported", () => {
  const client = "{ role: operate, rights: [{ zones: [example.org] }] }";
  const text = (row: string, more = "") =>
    `zones: {}\nnode: { apiAccess: { clientCa: ca, clients: { a: ${row} }, ${more} } }`;
  const { value, faults } = loadText(text(client));
  assert.deepEqual(value!.node.apiAccess!.clients[0]!.rights, [{ zones: ["example.org"] }]);
  const isOpen = ({ key }: { readonly key: string }): boolean => key === "CONFIG_API_RIGHTS_OPEN";
  assert.deepEqual(
    [faults.some(isOpen), loadText(text(client, "loopbackRole: operate")).faults.some(isOpen)],
    [false, true],
  );
});
