// SPDX-License-Identifier: Apache-2.0
/**
 * docs/features.md: an existing test behind each feature, and none of the requirements forgotten.
 *
 * Requirements have ids by which they are discussed. The page does not show them, so they are tied here
 * to the words that it uses.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { exists, read } from "./tree.ts";

/** How many requirements each letter has: S the founding systems … M deployment. */
const COUNTS = {
  S: 26,
  A: 42,
  B: 21,
  C: 18,
  D: 7,
  E: 10,
  F: 5,
  G: 8,
  H: 10,
  I: 11,
  J: 6,
  K: 9,
  L: 7,
  M: 6,
};

/** Whole or in part, by the first words of the row; what is missing stands under its limits. */
const WORKS: Readonly<Record<string, string>> = {
  "Location by country": "S01 B01 G01",
  "Location by AS number": "B02 B03",
  "A new database": "S20",
  "Client subnet": "A14 A38 G02 G03 G04 S19",
  "Choice by client subnet": "G05",
  "Resolvers without client subnet": "G06",
  "Nearest POP": "B04 B05 B12 B14 S11",
  "Full POPs give": "D01 D02 D03 D04 D05 D06 D07 S10",
  "Choice by latency": "B06 B13 B15 S05 S12 S14",
  "A change is compared": "G08 L07",
  "Rows that begin": "B18 B20 E07",
  "Policies that name": "B10 E05",
  "Weights, standby": "B07 E10 S03",
  "A client network keeps": "B08 J05",
  "Several addresses": "B11",
  "Failover through pools": "B09 B16 E02 E06",
  "All endpoints down": "E01 E09",
  "Steered A, AAAA": "A29 B17",
  "TTL falls": "F01 F02 F03 F04 F05",
  "Every client has": "B19",
  "Probes by HTTP": "C01 C02 C03 C04 S13 S02",
  "Thresholds for up": "C08 E04 C17",
  "Failover and failback": "E03",
  "Several probes": "C09",
  "One probe for each": "C10 C11 C13",
  "A server without a route": "C14 C18",
  "Endpoints report load": "S08",
  "`azimuth drain`": "C12 E08",
  "Authoritative answers": "A01 A02 A03 A04 A05 A07 A08 S17",
  "Parent and child": "A39",
  "Zone files": "A06 A40",
  EDNS: "A09 A11 A13 A15 A18 A19 A21 A23",
  "Minimal ANY": "A16 A17 A20",
  "UDP answers": "A22",
  "TCP, TLS and HTTPS": "A10 A12 A35 A36",
  "Transfers in": "A24 A25 A26 M03",
  "Dynamic updates": "A27",
  "Challenges of certificate authorities": "A41",
  "Catalog zones": "A28",
  "Zones whose queries are forwarded": "S22",
  "Signed zones": "A30",
  "Rate limits for answers": "H01 H02 H03 H05 H08",
  "Rate limits for requests": "H04 H09",
  "Under overload": "H07",
  "A reload takes effect": "I02 I03 S18 S04",
  "A restart answers": "I10",
  "The program is replaced": "I01",
  "Checks of configuration": "G07 I04 K06",
  "Command line": "L01 L02",
  "Best endpoint for a client": "S07 S16",
  "API from other machines": "L05",
  "Live page": "L03",
  "Prometheus metrics": "K01 K04 K07 K08",
  "An alert when POPs": "K09",
  "Signed webhooks": "K05",
  "Samples of queries": "K02",
  "OpenTelemetry by OTLP": "K03 S21",
  "Revision and digest": "J04",
  "One configuration for several servers": "I05 J02 J03 S15",
  "Changes go to a part of the clients": "I06 S25",
  "The same with an etcd": "S09",
  "Drains count on all": "C06 J01",
  "A POP that is down for one region": "C07",
  "Hundreds of servers follow": "J06",
  "Anycast address": "M04 S06",
  "Import from": "L06",
  "Ordinary queries answered at XDP": "H06 I08",
  "One thread for each": "I07 S23",
  "npm and Debian package": "I09 M01 M02",
  "Helm chart for Kubernetes": "M05 S26",
  "Published benchmarks": "S24",
};

/** By words of the roadmap. */
const PLANNED: Readonly<Record<string, string>> = {
  views: "B21",
  "ALIAS at the": "A37",
  "external and passive checks": "C05 C15",
  "only observe": "C16",
  "signing of steered answers": "A31 A32 A33",
  ZONEMD: "A34",
  "DSYNC notifications": "A42",
  "check of your own": "I11",
  Terraform: "L04",
  "limits for tenants": "M06",
  "defence against attacks": "H10",
};

const [features = "", roadmap = ""] = read("docs/features.md").split("\n## Planned\n");
const rows = features
  .split("\n")
  .filter((line) => /^\| (?!Feature )/.test(line))
  .map((line) => line.split("|").map((cell) => cell.trim()))
  .map(([, feature = "", limits = "", proof = ""]) => ({ feature, limits, proof }));

test("each feature has a test that exists", () => {
  assert.ok(rows.length > 40);
  for (const { feature, proof } of rows) {
    const paths = [...proof.matchAll(/`([^`]+)`/g)].map((match) => match[1]!);
    assert.ok(paths.length > 0, `${feature}: no test`);
    for (const path of paths) {
      assert.ok(/\.test\.ts$/.test(path) && exists(path), `${feature}: there is no ${path}`);
    }
  }
});

test("each requirement is a feature or planned", () => {
  const ids = [...Object.values(WORKS), ...Object.values(PLANNED)].flatMap((one) => one.split(" "));
  const wanted = Object.entries(COUNTS).flatMap(([letter, count]) =>
    Array.from({ length: count }, (_, i) => letter + String(i + 1).padStart(2, "0")),
  );
  assert.deepEqual(ids.toSorted(), wanted.toSorted());
  const named = rows.map(({ feature }) =>
    Object.keys(WORKS).filter((one) => feature.startsWith(one)),
  );
  assert.deepEqual(named.flat(), Object.keys(WORKS), "rows in the order of this list");
  const text = roadmap.replaceAll(/\s+/g, " ");
  const missing = Object.keys(PLANNED).filter((words) => !text.includes(words));
  assert.deepEqual(missing, []);
});
