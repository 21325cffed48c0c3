// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { checkConfig } from "../../../../src/reconciler/offline/check-config.ts";
import { createFolder } from "../../../support/control.ts";

const SOA = "$TTL 60\n@ SOA ns.invalid. a.invalid. 1 60 60 1209600 60\n@ NS ns.invalid.\n";

function check(t: TestContext, records: string, zone: object) {
  const { write } = createFolder(t);
  write("zone", SOA + records);
  const endpoints = Array.from({ length: 9 }, (_, i) => [
    `e${i}`,
    { pop: "fra", v4: `192.0.2.${i}` },
  ]);
  const config = {
    node: { limits: { tableMiB: 16 } },
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { default: "EU" } },
    pools: { web: { endpoints: Object.fromEntries(endpoints) } },
    policies: { web: { pool: "web", picker: "all" } },
    zones: {
      "example.org": { file: "zone", dnssec: "on", steer: { a: "web", b: "web" }, ...zone },
    },
  };
  return checkConfig(write("azimuth.yaml", JSON.stringify(config)));
}

const keysOf = ({ faults }: Awaited<ReturnType<typeof check>>) =>
  faults.map(({ key }) => key).filter((key) => key.startsWith("DNSSEC_"));

test("check counts the signatures of a zone as its signer makes them", async (t) => {
  const report = await check(t, "", {});
  const { cost, ...budget } = report.signing!.zones[0]!;
  assert.deepEqual(budget, {
    zone: "example.org.",
    steeredSignatures: 96,
    largestTerms: [
      { policy: "web", type: "A", names: 2, variants: 46, signatures: 94 },
      { policy: "web", type: "AAAA", names: 2, variants: 0, signatures: 2 },
    ],
    bundledPolicies: ["web"],
  });
  assert.equal(cost!.signatures, 96 + 3 + 3, "with SOA, NS and DNSKEY, and three NSEC");
  assert.ok(cost!.bytes > 64 * cost!.signatures);
  assert.deepEqual(keysOf(report), []);
});

test("check warns of hints that stay empty", async (t) => {
  const hints = "@ HTTPS 1 a ipv4hint=auto\n@ HTTPS 2 b ipv4hint=auto\n";
  const report = await check(t, hints, {
    allowTransfer: ["192.0.2.0/24"],
    transferSteered: "flatten",
  });
  assert.deepEqual(keysOf(report), ["DNSSEC_HINT_TARGETS"]);
  assert.notEqual(report.signing!.zones[0]!.cost, null);
});

test("check refuses a source that has its own denial chain", async (t) => {
  const report = await check(t, "c NSEC example.org. NSEC\n", {});
  assert.deepEqual(keysOf(report), ["DNSSEC_SOURCE_SIGNED"]);
  assert.equal(report.signing!.zones[0]!.cost, null);
});

test("check refuses a zone whose delegation Azimuth cannot add", async (t) => {
  const { write } = createFolder(t);
  write("child", SOA);
  const zones = {
    "example.org": { file: "parent", dnssec: "on" },
    "a.b.example.org": { file: "child" },
  };
  const keysWith = async (records: string) => {
    write("parent", SOA + records);
    return keysOf(await checkConfig(write("azimuth.yaml", JSON.stringify({ zones }))));
  };
  assert.deepEqual(await keysWith(""), []);
  for (const record of ["a.b CNAME www.invalid.", "b DNAME invalid."])
    assert.deepEqual(await keysWith(`${record}\n`), ["DNSSEC_NO_DELEGATION"]);

  Object.assign(zones["a.b.example.org"], { allowQuery: ["10.0.0.0/8"] });
  assert.deepEqual(await keysWith(""), ["DNSSEC_NO_DELEGATION"]);
  assert.deepEqual(await keysWith("a.b NS ns.invalid.\n"), []);

  zones["example.org"] = { file: "parent" };
  assert.deepEqual(await keysWith(""), []);
  const signature = "@ RRSIG SOA 13 2 60 20370101000000 20200101000000 1 @ AAAA\n";
  assert.deepEqual(await keysWith(signature), ["DNSSEC_NO_DELEGATION"]);
});
