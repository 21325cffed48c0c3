// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createServer } from "node:net";
import { type TestContext, test } from "node:test";
import { isAbsent, openListeners } from "../../../../src/app/server/listeners.ts";
import { makeSelfSigned } from "../../../../src/runtime/net/self-signed.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { createFolder } from "../../../support/control.ts";

const OWN = { host: "127.0.0.1", port: 0, family: 4 };

function createOpener(t: TestContext) {
  const { write } = createFolder(t);
  const open = (text: string, isFirst = false) => {
    const file = write("azimuth.yaml", `node: { ${text} }\nzones: {}\n`);
    const { node } = loadConfig(file, { defaultCountryFile: "" }).value!;
    return openListeners({ node, isFirst, inheritance: null });
  };
  return { open, write };
}

test("after the first start a missing address is left out, unless it is the only one", async (t) => {
  const { open } = createOpener(t);
  const proxy = 'proxy: { listen: ["192.0.2.1:5301"], allow: [127.0.0.0/8] }';
  const text = `listen: ["127.0.0.1:0", "192.0.2.1:5300"], ${proxy}`;
  const mixed = await open(text);
  assert.deepEqual(mixed.addresses(), { udp: [OWN], tls: [], https: [], proxy: [] });
  assert.match(mixed.missing().join(), /^cannot listen on 192\.0\.2\.1:5300 .*192\.0\.2\.1:5301 /);
  await assert.rejects(open(text, true), /does not have the address/);
  await assert.rejects(open('listen: ["192.0.2.1:5300"]'), /does not have the address/);
});

test("TLS is served as soon as its certificate can be read", async (t) => {
  const { open, write } = createOpener(t);
  const tls = 'tls: { certificate: c.pem, key: k.pem, listen: ["127.0.0.1:0"] }';
  const text = `listen: ["127.0.0.1:0"], ${tls}`;
  await assert.rejects(open(text, true), /the certificate cannot be used/);
  const listeners = await open(text);
  assert.deepEqual(listeners.streams().listenTls, []);
  assert.match(listeners.missing().join(), /^TLS and HTTPS are not served: .*c\.pem/);
  const { certificate, key } = makeSelfSigned(["ns1.example.org"]);
  write("c.pem", certificate);
  write("k.pem", key);
  await listeners.update();
  assert.deepEqual(listeners.missing(), []);
  assert.ok(listeners.streams().listenTls[0]!.port > 0);
  // A stream thread that is restarted now still serves TCP.
  write("k.pem", "");
  assert.equal(listeners.streams().tls, null);
});

test("an address in use by another program aborts the start", async (t) => {
  const other = createServer();
  t.after(() => other.close());
  await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", resolve));
  const { port } = other.address() as { port: number };
  const opening = createOpener(t).open(`listen: ["127.0.0.1:0", "127.0.0.1:${port}"]`);
  await assert.rejects(opening, /another program uses this address/);
});

test("an address counts as absent if its whole family is missing, or missing on loopback", () => {
  const familyOf = (host: string) => (host.includes(":") ? (6 as const) : (4 as const));
  const absent = (address: string, ...hosts: readonly string[]) =>
    isAbsent(
      { address, family: familyOf(address) },
      hosts.map((host) => ({ host, family: familyOf(host) })),
    );
  assert.ok(absent("::1", "127.0.0.1"));
  assert.ok(absent("::1", "127.0.0.1", "2001:db8::1"));
  assert.ok(absent("2001:db8::2", "127.0.0.1"));
  assert.ok(absent("127.0.0.1", "::1"));
  assert.ok(!absent("::1", "127.0.0.1", "::1"));
  // A mistake, most likely: that binding it fails is what should be seen.
  assert.ok(!absent("2001:db8::2", "127.0.0.1", "::1"));
  assert.ok(!absent("127.0.0.1"), "a machine that tells nothing");
});
