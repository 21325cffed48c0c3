// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createTlsContextCache } from "../../../../src/runtime/net/authorities.ts";
import {
  buildProbeAuthority,
  certificateName,
  openConnection,
} from "../../../../src/steering/plugins/connect.ts";
import { runProbeAttempt } from "../../../../src/steering/plugins/probe.ts";
import { serveSilence, target } from "./servers.ts";

test("the certificate is for the host without its port, or for the address", () => {
  const name = (host: string, address = "192.0.2.1") =>
    certificateName(target(443, { kind: "https", host }, address));
  assert.equal(name(""), "192.0.2.1");
  assert.equal(name("", "2001:db8::1"), "2001:db8::1");
  assert.equal(name("www.example.org"), "www.example.org");
  assert.equal(name("www.example.org:8443"), "www.example.org");
  assert.equal(name("192.0.2.7:8443"), "192.0.2.7");
  assert.equal(name("[2001:db8::7]"), "2001:db8::7");
  assert.equal(name("[2001:db8::7]:8443"), "2001:db8::7");
});

test("the authority has a port only where it is not that of the scheme", () => {
  const authority = (port: number, kind: "http" | "https", address = "192.0.2.1") =>
    buildProbeAuthority(target(port, { kind }, address));
  assert.equal(authority(80, "http"), "192.0.2.1");
  assert.equal(authority(443, "https", "2001:db8::1"), "[2001:db8::1]");
  assert.equal(authority(443, "http"), "192.0.2.1:443");
  assert.equal(buildProbeAuthority(target(1, { host: "a.example" })), "a.example");
});

test("a handshake that hangs is given up, and its connection closed", async (t) => {
  const server = await serveSilence(t);
  const asked = target(server.port, { kind: "https" });
  const tools = { secureContext: createTlsContextCache() };
  const result = await runProbeAttempt(50, (settle) =>
    openConnection(asked, "http/1.1", tools, settle, () => settle.passed("never")),
  );
  assert.equal(result.reason, "no answer within 50 ms");
  await server.gone(1);
});
