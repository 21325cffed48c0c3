// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFolder } from "../../../../support/control.ts";
import {
  assertTaken,
  COOKIE,
  convert,
  identity,
  OLD_COOKIE,
  v4,
  v6,
} from "../../../../support/migration/import-settings.ts";

const NSD = `server:
  hide-version: yes
  identity: "ns"
  nsid: 6e73
  answer-cookie: yes
  cookie-secret: "${COOKIE}"
  server-count: 2
  tcp-count: 250
  tcp-timeout: 25
  ipv4-edns-size: 1400
  ipv6-edns-size: 1400
  rrl-ratelimit: 10
zone:
  name: a.example
  request-xfr: 192.0.2.1 NOKEY
  request-xfr: 2001:db8::1 NOKEY
  outgoing-interface: 2001:db8::53
  outgoing-interface: 192.0.2.53
`;

test("nsd-checkconf accepts the sample", (t) => assertTaken(t, "nsd-checkconf", NSD));

test("the settings of NSD are kept", (t) => {
  const { settings, remotes, told } = convert(t, "nsd", NSD);
  assert.deepEqual(settings, {
    identity,
    cookies: { enabled: true, secrets: [COOKIE] },
    udpPayloadSizeMax: 1400,
    limits: { tcpConnections: 500, tcpIdleSecs: 25 },
    rateLimit: { mode: "on", answersPerSecond: 10, answersAtOnce: 10, slip: 2 },
  });
  assert.deepEqual(Object.values(remotes), [v4, v6]);
  assert.deepEqual(told, ["server: server-count is not mapped"]);
  const secretFile = createFolder(t).write("secrets", `${OLD_COOKIE}\n`);
  const inFile = convert(t, "nsd", `${NSD}server:\n  cookie-secret-file: "${secretFile}"\n`);
  assert.deepEqual(inFile.settings.cookies, { enabled: true, secretFile });
});
