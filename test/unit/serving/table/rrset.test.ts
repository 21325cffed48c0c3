// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import * as layout from "../../../../src/base/layout/gen/table.ts";
import { typeNumber } from "../../../../src/dns/protocol/iana.ts";
import { lowerName } from "../../../../src/dns/protocol/names.ts";
import { rdataNames } from "../../../../src/dns/protocol/rdata.ts";
import { indexZone } from "../../../../src/dns/zone/owner-index.ts";
import { recordOwner, recordRdata, recordType } from "../../../../src/dns/zone/records.ts";
import type { ZoneValue } from "../../../../src/dns/zone/value.ts";
import { createWriter } from "../../../../src/serving/table/build/writer.ts";
import { createRRsetSource, putRRset, rrsetFlagsOf } from "../../../../src/serving/table/rrset.ts";
import { zoneValue } from "../../../support/table/tables.ts";

/** Writes all records of a zone as one RRset. */
function written(zone: ZoneValue, ttlCap?: number) {
  const index = indexZone(zone);
  const w = createWriter();
  const source = createRRsetSource(zone);
  const at = putRRset(w, source, index.order, 0, index.order.length, ttlCap);
  const u16 = (offset: number): number => w.view.getUint16(offset, true);
  const first = at + layout.RRSET_SIZE;
  const length = at < 0 ? 0 : u16(at + layout.RRSET_LENGTH);
  const list = first + length + (length & 1);
  const fixupCount = at < 0 ? 0 : u16(at + layout.RRSET_FIXUP_COUNT);
  return {
    at,
    octets: w.octets.slice(first, first + length),
    fixups: Array.from({ length: fixupCount }, (_, i) => u16(list + i * 2)),
    targetAt: at < 0 ? -1 : u16(at + layout.RRSET_TARGET_AT),
    count: at < 0 ? 0 : u16(at + layout.RRSET_COUNT),
    flags: rrsetFlagsOf(source, index.order[0]!),
    aligned: w.at % 4 === 0,
  };
}

/** RDATA of every RR with the pointers filled in: what a client would read. */
function expanded(
  octets: Uint8Array,
  fixups: readonly number[],
  apex: Uint8Array,
  owner = apex,
): string[] {
  /** What stands at a pointer, until the name ends. */
  const rest = (at: number): number[] => {
    assert.ok(fixups.includes(at) && octets[at]! >= 0xc0);
    const place = ((octets[at]! & 0x3f) << 8) | octets[at + 1]!;
    if (place <= 1) return [...(place === 0 ? apex : owner)];
    assert.ok(place >= 12 && place < at, "backwards, and into an RDATA");
    const out: number[] = [];
    let label = place;
    while (octets[label]! > 0 && octets[label]! < 0xc0) {
      out.push(...octets.subarray(label, label + octets[label]! + 1));
      label += octets[label]! + 1;
    }
    return [...out, ...(octets[label] === 0 ? [0] : rest(label))];
  };
  const out: string[] = [];
  for (let rr = 0; rr < octets.length; ) {
    const end = rr + 12 + (octets[rr + 10]! << 8) + octets[rr + 11]!;
    const rdata: number[] = [];
    for (let at = rr + 12; at < end; at += 1) {
      if (!fixups.includes(at)) rdata.push(octets[at]!);
      else {
        rdata.push(...rest(at));
        at += 1;
      }
    }
    out.push(Buffer.from(rdata).toString("hex"));
    rr = end;
  }
  return out;
}

const cases: readonly (readonly [type: string, rdata: string, targetAt: number, flags: number])[] =
  [
    ["A", "192.0.2.1", 0, 0],
    ["AAAA", "2001:db8::1", 0, 0],
    ["NS", "ns1.Example.ORG.", 0, 2],
    ["NS", "ns1.example.net.", 0, 2],
    ["CNAME", "example.org.", 0, 0],
    ["DNAME", "d.example.org.", 0, 0],
    ["PTR", "x.example.org.", 0, 0],
    ["MX", "10 mail.example.org.", 2, 2],
    ["SRV", "1 2 3 srv.example.org.", 6, 2],
    ["HTTPS", "1 svc.example.org. alpn=h2", 2, 2],
    ["SOA", "ns1.example.org. host.example.org. 1 2 3 4 5", 0, 0],
    ["MINFO", "a.example.org. b.example.net.", 0, 0],
    ["TXT", '"example.org." "x"', 0, 0],
    ["NAPTR", '1 2 "u" "s" "" r.example.org.', 0, 0],
  ];

for (const [type, rdata, targetAt, flags] of cases) {
  test(`${type} ${rdata}`, () => {
    const zone = zoneValue("example.org.", `@ 300 ${type} ${rdata}\n`);
    const set = written(zone);
    const number = typeNumber(type);
    assert.deepEqual(
      [...set.octets.subarray(0, 10)],
      [0xc0, 0x0c, number >> 8, number & 255, 0, 1, 0, 0, 1, 44],
    );
    assert.deepEqual([set.targetAt, set.flags, set.count, set.aligned], [targetAt, flags, 1, true]);
    const original = recordRdata(zone, 0).slice();
    // The case of a cut name comes from the question; compare without it.
    const names = rdataNames(number, original);
    for (const { at, size } of names) {
      original.set(lowerName(original.subarray(at, at + size)), at);
    }
    const [got] = expanded(set.octets, set.fixups, zone.apex);
    assert.equal(got, Buffer.from(original).toString("hex"));
    const inZone = (at: number, size: number): boolean =>
      Buffer.from(original.subarray(at, at + size)).includes(Buffer.from(zone.apex));
    const cut = names.filter((one) => one.compressible && inZone(one.at, one.size)).length;
    assert.equal(set.fixups.length, cut);
  });
}

test("a name is not cut at a label that merely ends like the apex", () => {
  // \007example\003org\000 inside of a longer first label.
  const zone = zoneValue("example.org.", "@ 300 NS a\\007example.org.\n");
  assert.deepEqual(written(zone).fixups, []);
});

/** Octets that the RRs take, after a look whether they say what the zone says. */
function sizeOf(apex: string, text: string): number {
  const zone = zoneValue(apex, text);
  const set = written(zone);
  const owner = recordOwner(zone, 0);
  const lower = (hex: string): string =>
    Buffer.from(lowerName(Buffer.from(hex, "hex"))).toString("hex");
  assert.deepEqual(
    expanded(set.octets, set.fixups, zone.apex, owner).map(lower).sort(),
    Array.from({ length: set.count }, (_, i) =>
      lower(Buffer.from(recordRdata(zone, i)).toString("hex")),
    ).sort(),
  );
  return set.octets.length;
}

test("a name is cut where its suffix matches the owner or an earlier name", () => {
  const ns = (owner: string, target: (i: number) => string, count: number): string =>
    Array.from({ length: count }, (_, i) => `${owner} 300 NS ${target(i)}\n`).join("");
  // The first: a, 1 + 1 octets, and what all share; each further one 2 octets and a pointer.
  assert.equal(
    sizeOf(
      "org.",
      ns("sub", (i) => `${"abc"[i]}.sub`, 3),
    ),
    3 * (12 + 4),
  );
  assert.equal(
    sizeOf(
      "org.",
      ns("sub", (i) => `${"abc"[i]}.x.sub`, 3),
    ),
    3 * (12 + 4) + 2,
  );
  assert.equal(
    sizeOf(
      "org.",
      ns("sub", (i) => `${"abc"[i]}.x.net.`, 3),
    ),
    3 * (12 + 4) + 5,
  );
  assert.equal(
    sizeOf(
      ".",
      ns("org.", (i) => `${"abc"[i]}.x.net.`, 3),
    ),
    3 * (12 + 4) + 5,
  );
  const soa = "@ 300 SOA ns1.dns.net. host.dns.net. 1 2 3 4 5\n";
  assert.equal(sizeOf("org.", soa), 12 + 13 + 5 + 2 + 20);
});

test("a wildcard owner is not used as a suffix, since an answer has another name there", () => {
  const set = written(zoneValue("org.", "*.x 300 MX 1 mail.*.x\n"));
  assert.deepEqual([set.fixups.length, set.octets.at(-1)], [1, 0]);
});

test("names keep their case: they are cut only where letters are equal", () => {
  assert.equal(sizeOf("org.", "@ 300 NS a.x.net.\n@ 300 NS b.X.net.\n"), 12 + 9 + 12 + 4 + 2);
});

test("the TTL is the lowest of the RRset, and may be capped", () => {
  const zone = zoneValue("example.org.", "@ 300 A 192.0.2.2\n@ 60 A 192.0.2.1\n");
  const ttls = (octets: Uint8Array): number[] =>
    [6, 22].map((at) => new DataView(octets.buffer).getUint32(at));
  assert.deepEqual(ttls(written(zone).octets), [60, 60]);
  assert.deepEqual(ttls(written(zone, 7).octets), [7, 7]);
});

test("RRs are sorted by canonical RDATA, whatever their order in the text", () => {
  const octet = fc.uniqueArray(fc.nat(255), { minLength: 1, maxLength: 20 });
  fc.assert(
    fc.property(octet, (list) => {
      const text = list.map((last) => `@ 60 A 192.0.2.${last}\n`).join("");
      const set = written(zoneValue("example.org.", text));
      const got = list.map((_, i) => set.octets[i * 16 + 15]!);
      assert.deepEqual(
        got,
        [...list].sort((a, b) => a - b),
      );
    }),
    { numRuns: 50 },
  );
});

test("an RRset beyond rrsetSizeMax is refused, to the octet", () => {
  const line = (i: number, size = 250): string => `@ 60 TXT "${String(i).padStart(size, "x")}"\n`;
  // 12 + 251 octets each: 248 RRs are 65,224 octets; example.org. has 13, so 65,433 are the most.
  const text = Array.from({ length: 248 }, (_, i) => line(i)).join("");
  const last = 65_433 - 65_224 - 12 - 1;
  assert.ok(written(zoneValue("example.org.", text + line(248, last))).at >= 0);
  assert.equal(written(zoneValue("example.org.", text + line(248, last + 1))).at, -1);
  assert.ok(written(zoneValue("xample.org.", text + line(248, last + 1))).at >= 0);
  assert.equal(recordType(zoneValue("example.org.", line(1)), 0), 16);
});
