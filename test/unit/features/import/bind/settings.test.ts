// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  allow,
  assertTaken,
  COOKIE,
  convert,
  identity,
  OLD_COOKIE,
  v4,
  v6,
} from "../../../../support/migration/import-settings.ts";

const BIND = `options {
  version none; hostname "ns"; server-id "ns";
  cookie-secret "${COOKIE}"; cookie-secret "${OLD_COOKIE}"; cookie-algorithm siphash24;
  require-server-cookie yes;
  tcp-clients 500; tcp-idle-timeout 250; max-udp-size 1400;
  rate-limit { responses-per-second 10; errors-per-second 10; all-per-second 80;
    exempt-clients { 10/8; 2001:db8::1; }; };
  transfer-source 192.0.2.53; transfer-source-v6 2001:db8::53; notify-source 192.0.2.54;
  allow-transfer { none; }; notify explicit;
};
server 192.0.2.2 { transfer-source 192.0.2.55; };
zone "a.example" { type secondary; primaries { 192.0.2.1; 192.0.2.2; 2001:db8::1; };
  also-notify { 192.0.2.1; }; };
zone "b.example" { type secondary; primaries { 192.0.2.1; }; transfer-source *; };
`;

test("named-checkconf accepts the sample", (t) => assertTaken(t, "named-checkconf", BIND));

test("the settings of BIND are kept", (t) => {
  const { settings, remotes, zones, told } = convert(t, "bind", BIND);
  const answers = { mode: "on", answersPerSecond: 10, answersAtOnce: 10, slip: 2 };
  const requests = { requestMode: "on", requestsPerAddress: 80, requestsPerNetwork: 80 };
  assert.deepEqual(settings, {
    identity,
    cookies: { demand: true, secrets: [COOKIE, OLD_COOKIE] },
    udpPayloadSizeMax: 1400,
    limits: { tcpConnections: 500, tcpIdleSecs: 25 },
    rateLimit: { ...answers, ...requests, allow },
  });
  const servers = (ids: readonly string[]) => ids.map((id) => remotes[id]);
  const own = { addresses: ["192.0.2.2:53"], source: "192.0.2.55" };
  assert.deepEqual(servers(zones["a.example"].primaries), [v4, own, v6]);
  assert.deepEqual(servers(zones["a.example"].notify), [{ ...v4, source: "192.0.2.54" }]);
  assert.deepEqual(servers(zones["b.example"].primaries), [{ addresses: v4.addresses }]);
  assert.deepEqual(told, []);
});
