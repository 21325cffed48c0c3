// SPDX-License-Identifier: Apache-2.0
/** This machine has all of 127.0.0.0/8, and no address of 203.0.113.0/24. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import {
  planRenumbering,
  saveRenumbering,
  warnOfMissingAddresses,
} from "../../../../src/features/setup/renumber.ts";
import { makeSelfSigned } from "../../../../src/runtime/net/self-signed.ts";
import { createFolder } from "../../../support/control.ts";

async function move(node: object, address: string, from?: string) {
  const { text } = await planRenumbering(`# ours\n${stringify({ node })}`, "ns1", address, from);
  assert.match(text, /^# ours/);
  return parse(text).node;
}

const voterAt = (host: string) => ({
  listen: [`${host}:53`, "127.0.0.1:53", "203.0.113.200:53"],
  api: `${host}:8443`,
  tls: { listen: [`${host}:853`] },
  anycast: { prefixes: ["203.0.113.128/25"], sites: { ns1: `${host}:53` } },
  cluster: { servers: { ns1: `${host}:7000`, ns2: "203.0.113.2:7000" } },
});

test("a lost address is replaced everywhere; ports, loopback and anycast stay", async () => {
  assert.deepEqual(await move(voterAt("203.0.113.1"), "127.0.0.9"), voterAt("127.0.0.9"));
});

test("an address that the machine still has is given up only with --from", async () => {
  const node = voterAt("127.0.0.8");
  assert.deepEqual((await move(node, "127.0.0.9")).tls.listen, ["127.0.0.8:853", "127.0.0.9:853"]);
  assert.deepEqual(await move(node, "127.0.0.9", "127.0.0.8"), voterAt("127.0.0.9"));
});

test("a public address of NAT is advertised, and not bound", async () => {
  const node = voterAt("127.0.0.8");
  const cluster = { ...voterAt("203.0.113.1").cluster, listen: "*:7000" };
  assert.deepEqual(await move(node, "203.0.113.1"), { ...node, cluster });
  assert.deepEqual((await move({ api: "*:8443" }, "203.0.113.1")).apiAccess.names, ["203.0.113.1"]);
});

test("an ambiguous or ineffective renumbering is refused", async () => {
  const node = { listen: ["203.0.113.1:53", "203.0.113.2:53"] };
  await assert.rejects(move(node, "127.0.0.9"), /with --from/);
  await assert.rejects(move(node, "127.0.0.9", "203.0.113.3"), /omit --from/);
  await assert.rejects(move(node, "127.0.0.9:54"), /without a port/);
  for (const address of ["224.0.0.1", "255.255.255.255", "fe80::1", "FF02::1"])
    await assert.rejects(move({}, address), /multicast, broadcast or link-local/);
});

test("a voter's address that the machine lacks is named", async () => {
  const text = stringify({ node: { cluster: voterAt("203.0.113.1").cluster } });
  assert.match(String(await warnOfMissingAddresses(text, "ns1")), /203\.0\.113\.1: .*azimuth move/);
});

test("undoing a mistyped move removes its wildcard, unless the operator may have written that", async () => {
  const own = voterAt("127.0.0.8");
  const issued = { ...own, cluster: { ...own.cluster, certificate: "state/identity/server.pem" } };
  assert.deepEqual(await move(await move(issued, "203.0.113.1"), "127.0.0.8"), issued);

  const mistyped = await move(own, "203.0.113.1");
  assert.equal((await move(mistyped, "127.0.0.8")).cluster.listen, "*:7000");
  assert.deepEqual(await move(mistyped, "127.0.0.8", "203.0.113.1"), own);
});

test("the API certificate is kept when the move is to a mistyped address", async (t) => {
  const { write } = createFolder(t);
  const node = await move({ api: "*:8443", state: "." }, "203.0.113.1");
  const text = stringify({ node, zones: {} });
  const file = write("azimuth.yaml", text);
  const certificate = write("api.crt", makeSelfSigned(["127.0.0.8", "203.0.113.1"]).certificate);

  saveRenumbering(file, await planRenumbering(text, "ns1", "127.0.0.8"));
  assert.ok(existsSync(certificate));

  saveRenumbering(file, await planRenumbering(text, "ns1", "127.0.0.8", "203.0.113.1"));
  assert.ok(!existsSync(certificate));
  assert.doesNotMatch(readFileSync(file, "utf8"), /203\.0\.113\.1/);
});
