// SPDX-License-Identifier: Apache-2.0
/** Also the property of edit-denial.ts, check-edit.ts and wire-zone.ts: all ways give the same zone. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { hasError } from "../../../../src/base/common/faults.ts";
import { encodeDifference } from "../../../../src/dns/zone/wire-zone.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { findZone, readZoneHeader } from "../../../../src/serving/table/table-image.ts";
import { computeZoneDifference, recordKey } from "../../../../src/serving/transfer/difference.ts";
import type { TransferStep } from "../../../../src/serving/transfer/receive.ts";
import { editByDiff } from "../../../../src/serving/transfer/step-edit.ts";
import { diffOfSteps } from "../../../../src/serving/transfer/steps.ts";
import { viewForSteps } from "../../../../src/serving/transfer/zone-view.ts";
import { rounds } from "../../../support/long.ts";
import { createPrng, nextRandom, type Prng } from "../../../support/prng.ts";
import { applied, digest, newImage } from "../../../support/table/tables.ts";
import {
  hostsOf,
  SIGNINGS,
  type Signing,
  stepOfLines,
  versionLines,
} from "../../../support/zones/changing-zone.ts";
import { one } from "../../../support/zones/random-zone.ts";
import { versionOfText } from "../../../support/zones/saved-zones.ts";
import { APEX } from "../../../support/zones/transfers.ts";

const textOf = (lines: readonly string[]): Buffer => Buffer.from(`${lines.join("\n")}\n`);
const compiled = (octets: Uint8Array) =>
  compileZone({ apex: "example.org.", file: "zone", octets, steered: [], known: null });

/** A table with a version, and the edit of it that leads to other lines. */
function secondaryOf(lines: readonly string[]) {
  const image = newImage(rounds(16, 128) << 20);
  applied(image, { revision: 1, put: [compiled(textOf(lines)).built!] });
  const { views } = image;
  const header = () => readZoneHeader(views, findZone(image, APEX)!.header.ref);
  const children = { counts: null };
  const edit = (step: TransferStep) => {
    const diff = diffOfSteps(viewForSteps(views, header()), [step])!;
    return editByDiff({ views, header: header(), diff, steered: [], children, digest });
  };
  return { image, header, edit };
}

const CONTENTS = [
  ["A 192.0.2.1"],
  ["A 192.0.2.1", "A 192.0.2.2", 'TXT "a;b"'],
  ["CNAME elsewhere.invalid."],
  ["MX 5 Mail.invalid."],
  ["NS ns.invalid."],
  ["NS ns.invalid.", "DS 1 13 2 00ff"],
  ["CNAME elsewhere.invalid.", "A 192.0.2.1"],
];

function changed(random: Prng, before: ReadonlyMap<string, readonly string[]>) {
  const owners = new Map(before);
  const below = (count: number): number => Math.floor((nextRandom(random) / 2 ** 32) * count);
  for (let left = one(random, [1, 1, 3]); left > 0; left -= 1) {
    const owner = `${one(random, ["", "", "a.", "*.", "a.b."])}n${below(6)}`;
    if (below(3) === 0) owners.delete(one(random, [...owners.keys()].slice(-6)));
    else owners.set(owner, one(random, CONTENTS));
  }
  // So many links that some are the first of their segments.
  for (let left = one(random, [0, 50]); left > 0; left -= 1) {
    const host = `h${below(1500)}`;
    if (!owners.delete(host)) owners.set(host, CONTENTS[0]!);
  }
  return owners;
}

const keysOf = ({ from, removed, to, added }: TransferStep) =>
  [
    [from, ...removed],
    [to, ...added],
  ].map((side) => side.map(recordKey).sort());

for (const signing of SIGNINGS) {
  test(`${signing}: an edited zone, its saved form and a fresh compilation are equal`, () => {
    const random = createPrng(7);
    let owners = hostsOf(rounds(130, 700));
    let lines = versionLines(1, owners, signing);
    const { image, header, edit } = secondaryOf(lines);
    let { wire } = versionOfText(textOf(lines).toString());
    let edits = 0;
    for (let serial = 2; serial < rounds(7, 60); serial += 1) {
      const next = changed(random, owners);
      const nextLines = versionLines(serial, next, signing);
      const step = stepOfLines(lines, nextLines);
      const made = edit(step);
      if (made === null) continue;
      const fresh = compiled(textOf(nextLines));
      assert.deepEqual(fresh.faults, []);
      const wanted = applied(newImage(), { revision: 1, put: [fresh.built!] }).digest;
      const before = header();
      assert.deepEqual(applied(image, { revision: 1, put: [made.built] }).digest, wanted);
      assert.deepEqual(keysOf(computeZoneDifference(image.views, before, header())!), keysOf(step));
      wire = Buffer.concat([wire, encodeDifference(made.changes)]);
      const job = { apex: "example.org.", file: "zone", steered: [], known: null };
      const again = compileZone({ ...job, received: { id: 1, wire } }).built!;
      assert.deepEqual(applied(newImage(), { revision: 1, put: [again] }).digest, wanted);
      [owners, lines, edits] = [next, nextLines, edits + 1];
    }
    assert.ok(edits >= rounds(2, 20), `${edits} edits`);
  });
}

test("a difference that causes a finding or needs the whole zone is not applied as an edit", () => {
  const owners = hostsOf(3).set("cut", ["NS ns.cut"]).set("ns.cut", ["A 192.0.2.1"]);
  const editOf = (signing: Signing, change: (lines: string[]) => string[]) => {
    const lines = versionLines(1, owners, signing);
    const next = change(versionLines(2, owners, signing));
    return { edit: secondaryOf(lines).edit(stepOfLines(lines, next)), ...compiled(textOf(next)) };
  };
  const plus = (line: string) => (lines: string[]) => [...lines, line];
  const less = (pattern: RegExp) => (lines: string[]) => lines.filter((it) => !pattern.test(it));
  const cases: readonly [Signing, (lines: string[]) => string[], string][] = [
    ["unsigned", plus("h1 300 CNAME h2"), "ZONE_CNAME_NOT_ALONE"],
    ["unsigned", plus("x.cut 300 TXT x"), "ZONE_OCCLUDED"],
    ["unsigned", less(/^ns.cut/), "ZONE_GLUE_MISSING"],
    ["unsigned", less(/^@ 300 NS/), "ZONE_NO_NS"],
    ["nsec", less(/^h1 300 RRSIG A/), "ZONE_RRSIG_MISSING"],
    ["nsec", less(/^h1\b/), "ZONE_DENIAL_BROKEN"],
    ["nsec", less(/RRSIG SOA/), "ZONE_UNSIGNED"],
    ["nsec3", (lines) => lines.slice(0, -2), "ZONE_DENIAL_BROKEN"],
    [
      "nsec3",
      (lines) => lines.map((it) => it.replace("M 1 0 0", "M 1 0 900")),
      "ZONE_NSEC3_ITERATIONS",
    ],
  ];
  for (const [signing, change, key] of cases) {
    const { edit, faults } = editOf(signing, change);
    assert.deepEqual([faults.some((it) => it.key === key), edit === null], [true, true], key);
  }
  const { edit, faults } = editOf("unsigned", plus("cut 300 NS h1"));
  assert.ok(edit !== null && !hasError(faults), "a name server with an address in the zone");
});

test("a new ALIAS is left to the check of the whole zone, which warns of it", () => {
  const soa = (serial: number) => `example.org. 60 SOA ns.invalid. h.invalid. ${serial} 1 1 1 1`;
  const base = ["example.org. 60 NS ns.invalid."];
  const before = [soa(1), ...base];
  const editWith = (line: string) =>
    secondaryOf(before).edit(stepOfLines(before, [soa(2), ...base, line]));

  assert.notEqual(editWith("a.example.org. 60 TXT a"), null);
  assert.equal(editWith("a.example.org. 60 TYPE65401 \\# 3 017800"), null);
});
