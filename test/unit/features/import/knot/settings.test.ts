// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  allow,
  assertTaken,
  COOKIE,
  convert,
  identity,
  v4,
  v6,
} from "../../../../support/migration/import-settings.ts";

const KNOT = `server:
  version: ""
  identity: ns
  nsid: 0x6e73
  tcp-max-clients: 500
  tcp-idle-timeout: 1m
  udp-max-payload: 1400
mod-rrl:
  - id: unused
    rate-limit: 99
  - id: all
    rate-limit: 10
    slip: 2
    whitelist: [10.0.0.0/8, 2001:db8::1]
mod-cookies:
  - id: all
    secret: 0x${COOKIE}
remote:
  - id: hidden
    address: [192.0.2.1, 2001:db8::1]
    via: [2001:db8::53, 192.0.2.53]
template:
  - id: default
    global-module: [mod-cookies/all, mod-rrl/all]
zone:
  - domain: a.example
    master: hidden
`;

test("knotc accepts the sample", (t) => assertTaken(t, "knotc", KNOT));

test("the settings of Knot are kept, with the modules that are in use", (t) => {
  const { settings, remotes, zones, told } = convert(t, "knot", KNOT);
  assert.deepEqual(settings, {
    identity,
    cookies: { demand: true, secrets: [COOKIE] },
    udpPayloadSizeMax: 1400,
    limits: { tcpConnections: 500, tcpIdleSecs: 60 },
    rateLimit: { mode: "on", answersPerSecond: 10, slip: 2, allow },
  });
  assert.deepEqual(Object.values(remotes), [v4, v6]);
  assert.deepEqual([zones["a.example"].primaries, told], [Object.keys(remotes), []]);
  const unused = convert(t, "knot", KNOT.replace(/.*global-module.*\n/, ""));
  assert.deepEqual([unused.settings.rateLimit, unused.settings.cookies], [undefined, undefined]);
});
