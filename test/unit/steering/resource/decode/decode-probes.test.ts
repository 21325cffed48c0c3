// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { configWith, expectMarked } from "../../../../support/marked-config.ts";

test("headers that cannot be sent, or that are secret, are refused without their value", () => {
  const details = expectMarked(
    configWith({
      probes: `probes:
  web:
    kind: http
    tokenFile: token
    headerFiles: { Authorization: <CONFIG_KEYS_EXCLUSIVE>file }
    trustedHosts: ["*.example.org", <CONFIG_VALUE>"a.*.example"]
    headers:
      X-A: <CONFIG_VALUE>"hidden\\r\\nX-B: 1"
      "X-C hidden": <CONFIG_VALUE>a
      Host: <CONFIG_VALUE>a
      Connection: <CONFIG_VALUE>close
      Proxy-Authorization: <CONFIG_VALUE>hidden
      X-Number: 1`,
    }),
  );
  assert.doesNotMatch(details.join(), /hidden/);
});

test("each kind has its own keys, and some need one", () => {
  expectMarked(
    configWith({
      probes: `probes:
  web: { kind: http, json: <CONFIG_KEYS_EXCLUSIVE>{ path: a, equals: 1, max: 2 } }
  a: { kind: <CONFIG_KEY_MISSING>udp, port: 7 }
  b: { kind: <CONFIG_KEY_MISSING>dns }
  c: { kind: icmp, port: <CONFIG_KEYS_EXCLUSIVE>7 }
  d: { kind: tcp, send: a, sendHex: <CONFIG_KEYS_EXCLUSIVE>0d 0a }
  e: { kind: tcp, expectHex: <CONFIG_VALUE>0d0 }
  f: { kind: dns, query: { name: a.example, type: <CONFIG_VALUE>AXFR } }
  g: { kind: dns, query: { name: a.example, rcodes: [<CONFIG_VALUE>FINE], data: [<CONFIG_RECORD>"::1"] } }`,
    }),
  );
});

test("probes of an endpoint must exist, suffice for probesUpMin, and have its settings", () => {
  expectMarked(
    configWith({
      probes:
        "probes: { web: { kind: http }, ping: { kind: icmp, observe: true }, own: { kind: tcp } }",
      pools: `pools:
  eu:
    probes: [web, ping]
    probesUpMin: <CONFIG_RANGE>2
    endpoints:
      e1: { pop: fra, v4: 192.0.2.1, probes: [own], probe: { <CONFIG_NO_EFFECT>path: /a } }
      e2: { pop: fra, v4: 192.0.2.2, probes: [<CONFIG_REFERENCE>none] }
      e3: { pop: fra, v4: 192.0.2.3, probePort: 81, probe: { port: <CONFIG_KEYS_EXCLUSIVE>82 } }
  us: { endpoints: { u1: { pop: iad, v4: 192.0.2.2 } } }`,
    }),
  );
});
