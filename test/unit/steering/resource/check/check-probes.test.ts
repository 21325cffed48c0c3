// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { configWith, expectMarked } from "../../../../support/marked-config.ts";

test("TLS on a plain port, and no TLS on a TLS port, are warnings at the port", () => {
  const details = expectMarked(
    configWith({
      probes: `probes:
  web: { kind: http, port: <CONFIG_PROBE_PORT>443 }
  tls: { kind: https, host: a.example, port: <CONFIG_PROBE_PORT>80 }
  rpc: { kind: grpc, port: <CONFIG_PROBE_PORT>443 }
  rpcs: { kind: grpcs, host: a.example, port: <CONFIG_PROBE_PORT>80 }
  tcp: { kind: tcp, port: 443 }
  other: { kind: http, port: 8443 }
  right: { kind: https, host: a.example }`,
    }),
  );
  const [detail] = details;
  assert.equal(detail, "probe web has port 443 and does not use TLS; did you mean kind: https?");
});

test("an endpoint's port is a warning for each probe of its pool whose TLS setting does not fit", () => {
  expectMarked(
    configWith({
      probes: "probes: { web: { kind: http }, tcp: { kind: tcp } }",
      pools: `pools:
  eu:
    probes: [web, tcp]
    endpoints:
      e1: { pop: fra, v4: 192.0.2.1, probePort: <CONFIG_PROBE_PORT>443 }
      e2: { pop: fra, v4: 192.0.2.2, probePort: 8080 }
  us: { endpoints: { u1: { pop: iad, v4: 192.0.2.2, probePort: 443 } } }`,
    }),
  );
});

test("a certificate that must name an address is a warning, unless that is meant", () => {
  expectMarked(
    configWith({
      probes: `probes:
  <CONFIG_PROBE_HOST>web: { kind: https }
  any: { kind: https, verify: false }
  own: { kind: grpcs, ca: ca.pem }
  named: { kind: https, host: www.example.org }`,
    }),
  );
});
