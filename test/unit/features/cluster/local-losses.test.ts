// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { SHARED_DENIAL } from "../../../../src/base/common/scope-text.ts";
import { computeLossesLocally } from "../../../../src/features/cluster/local-losses.ts";
import type { EndpointStatus } from "../../../../src/state/documents/documents.ts";
import { zoneText } from "../../../support/daemon.ts";

const CONFIG = `
pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } }
probes: { web: { kind: tcp, port: 80 } }
pools:
  eu: { probes: [web], endpoints: { fra1: { pop: fra, v4: 192.0.2.1, v6: "2001:db8::1" } } }
  us: { probes: [web], endpoints: { iad1: { pop: iad, v4: 192.0.2.2, v6: "2001:db8::2" } } }
  old: { endpoints: { one: { pop: iad, v4: 192.0.2.3 } } }
maps: { world: { country: default, default: EU } }
policies:
  geo: { match: { EU: eu, default: us } }
  legacy: { pool: old }
zones:
  example.org: { file: zone, steer: { www: geo, api: geo } }
`;

type Files = Readonly<Record<string, string>>;

/** The content of a file is its digest here. */
async function losses(after: Files, before: Files = {}, endpoints: EndpointStatus[] = []) {
  const list = (files: Files) =>
    Object.entries({ "azimuth.yaml": CONFIG, zone: zoneText(1), ...files });
  const read = async (text: string) => new TextEncoder().encode(text);
  const revisions = { before: list(before), after: list(after), read };
  return computeLossesLocally(revisions, { endpoints, forced: [], lookups: [] });
}

const changed = (from: string | RegExp, to: string): Files => ({
  "azimuth.yaml": CONFIG.replace(from, to),
});
const BOTH = "api.example.org., www.example.org.";
const noAddress = (family: number) => `www.example.org.: all clients get no IPv${family} address`;

test("a lost address family is detected, with the affected clients and names", async () => {
  assert.deepEqual(await losses(changed("192.0.2.1", "192.0.2.9")), []);
  assert.deepEqual(await losses(changed(/, v6: "[^"]*"/g, "")), [
    `${BOTH}: all clients get no IPv6 address`,
  ]);
  assert.deepEqual(await losses(changed("v4: 192.0.2.1, ", "")), [
    `${BOTH}: the clients of EU get no IPv4 address. ${SHARED_DENIAL}. To avoid that, add another pool to the \`match\` rule of these clients`,
  ]);
  assert.deepEqual(await losses(changed("www: geo", "www: legacy")), [noAddress(6)]);
  assert.deepEqual(await losses(changed("www: geo", "www: { policy: geo, types: [AAAA] }")), [
    noAddress(4),
  ]);
  assert.equal(await losses(changed("www: geo", "www: none")), "the new revision has errors");
});

test("losses are computed with the current health of the endpoints", async () => {
  const about = { since: null, rttMs: null, reason: "", certificateExpiresAt: null };
  const down: EndpointStatus = {
    endpoint: "us/iad1",
    pool: "us",
    pop: "iad",
    status: "degraded",
    probed: "degraded",
    forced: null,
    addresses: [{ address: "192.0.2.2:80", status: "down", ...about }],
  };
  const onlyUs = changed("EU: eu, ", "");
  assert.deepEqual(await losses(onlyUs), []);
  const [found] = await losses(onlyUs, {}, [down]);
  assert.match(found!, /all clients get (no IPv4 address|only IPv4 addresses that are down)/);
});

test("where a name begins or ceases to be steered, its records count", async () => {
  const plain = changed("www: geo, ", "");
  const withLine = (line: string): Files => ({ ...plain, zone: zoneText(2, line) });
  assert.deepEqual(await losses(plain), [noAddress(4), noAddress(6)]);
  assert.deepEqual(await losses(withLine("www CNAME api")), []);
  assert.deepEqual(await losses(withLine("* A 192.0.2.7")), [noAddress(6)]);
  const included = { ...withLine("$INCLUDE more/www"), "more/www": "www A 192.0.2.7\n" };
  assert.deepEqual(await losses(included), [noAddress(6)]);
  const legacy = changed("www: geo", "www: legacy");
  assert.deepEqual(await losses(legacy, withLine("www AAAA 2001:db8::7")), [noAddress(6)]);
  const inFolder = {
    ...changed(/zones:.*/s, "zoneFolders: [zones.d]\n"),
    "zones.d/example.org.zone": zoneText(2, "api CNAME www\nwww AAAA 2001:db8::7"),
  };
  assert.deepEqual(await losses(inFolder), [noAddress(4)]);
});
