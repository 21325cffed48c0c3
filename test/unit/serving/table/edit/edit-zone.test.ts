// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { severityOf } from "../../../../../src/base/common/faults.ts";
import { checkZone } from "../../../../../src/dns/zone/check.ts";
import { diffZones } from "../../../../../src/dns/zone/diff.ts";
import { listAddressedServers, readEdit } from "../../../../../src/dns/zone/edit.ts";
import { indexZone } from "../../../../../src/dns/zone/owner-index.ts";
import { createScanner, scanZone } from "../../../../../src/dns/zone/scan.ts";
import { type Children, countChildren } from "../../../../../src/serving/table/edit/edit-tree.ts";
import { editZone } from "../../../../../src/serving/table/edit/edit-zone.ts";
import { apexKey, findZone, readZoneHeader } from "../../../../../src/serving/table/table-image.ts";
import { rounds } from "../../../../support/long.ts";
import {
  apexText,
  applied,
  builtMap,
  builtSteering,
  builtZone,
  digest,
  name,
  newImage,
  policy,
  type SteeredText,
  steeredOwners,
} from "../../../../support/table/tables.ts";
import { octetsOf, randomEdit, zoneLines } from "../../../../support/zones/zone-edits.ts";

const apex = name("example.org.");
const STEERED: readonly SteeredText[] = [
  ["w.example.org.", "A AAAA", "m"],
  ["deep.er.example.org.", "A", "m"],
];

test("a placeholder cannot be edited: the zone is built as a whole", () => {
  const image = newImage();
  applied(image, { revision: 1, hold: [apex] });
  const header = readZoneHeader(image.views, findZone(image, apex)!.header.ref);
  assert.deepEqual([header.serial, header.ownerCount, header.negativeSoa.length], [0, 0, 0]);
  const input = { views: image.views, header, policies: [], removed: [], added: [] };
  assert.equal(editZone({ ...input, fixed: new Set(), digest }), null);
});

/** What is known of a text without a finding; null if there is one. */
function compiled(lines: readonly string[], steered: readonly SteeredText[]) {
  const octets = octetsOf(lines);
  const { value, faults } = scanZone(octets, { apex, file: "example.org.zone" });
  const index = indexZone(value);
  if (faults.length + checkZone(value, index, steeredOwners(steered)).length > 0) return null;
  const servers = listAddressedServers(value, index);
  return servers === null ? null : { octets, servers, built: null };
}

/** Edits a table that holds `before` to `after`; null if that is not a plain edit. */
function edited(before: readonly string[], after: readonly string[], steered: typeof STEERED) {
  const source = compiled(before, steered);
  if (source === null) return null;
  const scanner = createScanner({ apex, file: "z" });
  const checkpoints = [{ at: 0, context: scanner.context() }];
  const text = { apex, file: "z", octets: source.octets, checkpoints };
  const edit = readEdit(text, octetsOf(after), (a, aAt, b, bAt, size) =>
    a.subarray(aAt, aAt + size).every((octet, i) => octet === b[bAt + i]),
  );
  if (edit === null) return null;
  const image = newImage();
  const maps = [builtMap("all")];
  applied(image, {
    revision: 1,
    maps,
    steering: builtSteering([policy("m", "all")], maps),
    planRows: [0],
    put: [builtZone("example.org.", before.join("\n"), steered)],
  });
  const entry = findZone(image, apex)!;
  const header = readZoneHeader(image.views, entry.header.ref);
  const fixed = new Set([...source.servers, ...steered.map((one) => name(one[0]))].map(apexKey));
  const { policies } = entry;
  const zone = editZone({ views: image.views, header, policies, ...edit, fixed, digest });
  return zone === null ? null : { zone, known: header.shardDigests };
}

test("X1, X2: an edited zone is the zone that would have been built, and passes its checks", () => {
  let plain = 0;
  fc.assert(
    fc.property(fc.infiniteStream(fc.nat()), fc.boolean(), (chance, isSteered) => {
      const next = (): number => chance.next().value as number;
      const steered = isSteered ? STEERED : [];
      // Odd kinds are mostly refused, so most lines are made plain.
      const lines = zoneLines(() => (next() % 4 === 0 ? next() : 23), next() % 2 === 0 ? 40 : 700);
      const after = randomEdit(lines, next);
      const got = edited(lines, after, steered);
      if (got === null) return;
      plain += 1;
      assert.notEqual(compiled(after, steered), null);
      const whole = builtZone("example.org.", after.join("\n"), steered, got.known);
      // Who places it looks at every shard of an edit; those of a whole zone were seen by the builder.
      assert.deepEqual([got.zone.shards.verified, whole.shards.verified], [false, true]);
      assert.deepEqual(got.zone, { ...whole, shards: { ...whole.shards, verified: false } });
    }),
    { numRuns: rounds(30, 120) },
  );
  assert.ok(plain > rounds(1, 5), `${plain} edits were made`);
});

/** The same by way of any owner and type: X3. */
function updated(before: readonly string[], after: readonly string[], children: Children) {
  const of = (lines: readonly string[]) => {
    const { value, faults } = scanZone(octetsOf(lines), { apex, file: "example.org.zone" });
    const index = indexZone(value);
    const findings = [...faults, ...checkZone(value, index)];
    return { value, index, isSound: !findings.some((one) => severityOf(one) === "error") };
  };
  const [old, next] = [of(before), of(after)];
  if (!old.isSound || !next.isSound) return null;
  const image = newImage();
  applied(image, { revision: 1, put: [builtZone("example.org.", before.join("\n"))] });
  const header = readZoneHeader(image.views, findZone(image, apex)!.header.ref);
  const diff = diffZones(old.value, next.value, old.index, next.index);
  const input = { views: image.views, header, policies: [], ...diff, fixed: new Set<string>() };
  return { zone: editZone({ ...input, children, digest }), known: header.shardDigests };
}

test("X3: any owner and type may change, and the zone is the one that would have been built", () => {
  let plain = 0;
  let whole = 0;
  fc.assert(
    fc.property(fc.infiniteStream(fc.nat()), (chance) => {
      const next = (): number => chance.next().value as number;
      const lines = zoneLines(next, next() % 2 === 0 ? 40 : 300);
      const after = randomEdit(lines, next);
      const children: Children = { counts: null };
      const got = updated(lines, after, children);
      if (got === null) return;
      if (got.zone === null) whole += 1;
      else {
        plain += 1;
        const built = builtZone("example.org.", after.join("\n"), [], got.known);
        assert.deepEqual(got.zone, { ...built, shards: { ...built.shards, verified: false } });
        if (children.counts === null) return;
        const image = newImage();
        applied(image, { revision: 1, put: [builtZone("example.org.", after.join("\n"))] });
        const header = readZoneHeader(image.views, findZone(image, apex)!.header.ref);
        assert.deepEqual(children.counts, countChildren(image.views, header));
      }
    }),
    { numRuns: rounds(60, 300) },
  );
  assert.ok(plain > 20 * whole, `${plain} edits were made, ${whole} were not`);
});

test("X3: typical updates never need a rebuild of the whole zone", () => {
  const soa = "@ SOA ns hostmaster 1 7200 1800 259200 120";
  const base = ["$TTL 300", soa, "@ NS ns", "ns A 192.0.2.1"];
  for (const lines of [
    ["_acme-challenge TXT x"],
    ["_acme-challenge.a.b.c TXT x"],
    ["* A 192.0.2.7"],
    ["*.deep.er A 192.0.2.7", "deep.er TXT x"],
    ["c CNAME ns"],
    ["m MX 10 ns", "s SRV 1 2 3 ns", "h HTTPS 1 ."],
    ["sub NS ns.sub", "ns.sub A 192.0.2.8", "sub DS 1 8 2 00"],
    ["d DNAME example.net."],
  ]) {
    const full = [...base, ...lines];
    for (const [from, to] of [[base, full] as const, [full, base] as const]) {
      const got = updated(from, to, { counts: null });
      const built = builtZone("example.org.", to.join("\n"), [], got!.known);
      assert.deepEqual(got!.zone?.shards.digests, built.shards.digests, lines.join());
      assert.equal(got!.zone.ownerCount, built.ownerCount);
    }
  }
});

const LINES = [
  "$TTL 300",
  "@ SOA ns hostmaster 1 7200 1800 259200 120",
  "@ NS ns",
  "ns A 192.0.2.53",
  "h A 192.0.2.1",
  "a.b A 192.0.2.2",
  "c CNAME h",
  "sub NS ns.example.net.",
  "two A 192.0.2.3\ntwo A 192.0.2.4",
];
const edit = (from: string, to: string) => {
  const text = LINES.join("\n").replace(from, to).split("\n");
  return edited(LINES, text, STEERED)?.zone ?? null;
};

test("plain edits succeed, and only the touched shard is returned", () => {
  const zone = edit("h A 192.0.2.1", "h A 192.0.2.9\nh TXT new\nnew A 192.0.2.8\nl.new A ::0");
  assert.equal(zone, null);
  const more = edit("h A 192.0.2.1", "h A 192.0.2.9\nh TXT new\nnew A 192.0.2.8\nl.new TXT x");
  assert.equal(more?.ownerCount, 13);
  assert.ok(more!.shards.at.at(-1)! > 0);
  assert.equal(edit("hostmaster 1", "hostmaster 7")?.serial, 7);
  assert.equal(edit("192.0.2.4", "192.0.2.5")?.ownerCount, 11);
});

test("an edit that needs more than its shard is left to buildZone", () => {
  for (const [from, to] of [
    ["h A 192.0.2.1\n", ""],
    ["h A 192.0.2.1", "x.y A 192.0.2.1"],
    ["h A 192.0.2.1", "h A 192.0.2.1\n*.h A 192.0.2.1"],
    ["h A 192.0.2.1", "h A 192.0.2.1\nx.sub A 192.0.2.1"],
    ["h A 192.0.2.1", "h A 192.0.2.1\nc TXT beside"],
    ["h A 192.0.2.1", "h A 192.0.2.1\nw TXT steered"],
    ["h A 192.0.2.1", "h A 192.0.2.1\nh SOA ns h 1 2 3 4 5"],
    ["ns A 192.0.2.53", "ns A 192.0.2.54"],
    ["two A 192.0.2.3\n", "two 60 A 192.0.2.3\n"],
    ["two A 192.0.2.3\n", "two A 192.0.2.4\n"],
    ["@ SOA ns hostmaster 1 7200 1800 259200 120\n", ""],
  ] as const) {
    assert.equal(edit(from, to), null, to);
  }
});

test("an edit of a neighbour keeps the records of an RRset that answers leave out", () => {
  const big = Array.from({ length: 300 }, (_, i) => `big TXT ${String(i).padStart(240, "0")}\n`);
  const zoneWith = (more: string) => builtZone("example.org.", apexText() + big.join("") + more);
  const image = newImage();
  applied(image, { revision: 1, put: [zoneWith("")] });
  const header = readZoneHeader(image.views, findZone(image, apex)!.header.ref);
  const rdatas = [Uint8Array.of(192, 0, 2, 1)];
  const added = [{ owner: name("new.example.org."), type: 1, ttl: 60, rdatas }];
  const input = { views: image.views, header, policies: [], removed: [], added };
  const built = editZone({ ...input, fixed: new Set(), digest });
  assert.deepEqual(built?.shards.digests, zoneWith("new 60 A 192.0.2.1\n").shards.digests);
});
