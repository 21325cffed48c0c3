// SPDX-License-Identifier: Apache-2.0
/** Z1 of native/src/zones/small_zone.hh: what the addon compiles, the reference compiles alike and without a finding. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { SEGMENT_ALIGN } from "../../src/base/layout/limits.ts";
import { nameFromText } from "../../src/dns/protocol/names.ts";
import { scanZone } from "../../src/dns/zone/scan.ts";
import { createWire, putWireValue, wireOf } from "../../src/dns/zone/wire-zone.ts";
import { createNativeZones } from "../../src/reconciler/compile/native-zones.ts";
import { packZones } from "../../src/reconciler/compile/pack-zones.ts";
import { compileZone } from "../../src/reconciler/compile/zone.ts";
import { createWriter } from "../../src/serving/table/build/writer.ts";
import { createFolder } from "../support/control.ts";
import { isLong, rounds } from "../support/long.ts";
import { nativeForTests } from "../support/native.ts";
import { createPrng } from "../support/prng.ts";
import { one } from "../support/zones/random-zone.ts";
import { edited, randomSmallZone, serviceOf } from "../support/zones/small-zones.ts";

const { addon, reason: skip } = nativeForTests();
const SEED = Number(process.env["SEED"] ?? (isLong ? Date.now() % 2 ** 31 : 1));
const APEX = "example.org.";
const HEAD = "$TTL 300\n@ SOA ns host 1 2 3 4 5\n@ NS ns\nns A 192.0.2.1\n";
const CORPUS = join(import.meta.dirname, "../fuzz/corpus/native-zone");
const kept = (name: string): string => readFileSync(join(CORPUS, name), "latin1");
const lines = (count: number, line: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => `${line(i)}\n`).join("");

/** The function says whether the addon compiles a text, and fails if the reference disagrees. */
function createComparison(t: TestContext): (text: string, apex?: string) => boolean {
  const native = createNativeZones(addon!);
  const file = join(createFolder(t).folder, "zone");
  const w = createWriter();
  // The records of the text, as a secondary has them.
  const compileWire = (text: string, apex: string): Uint8Array | null => {
    const sink = createWire();
    const { value } = scanZone(Buffer.from(text.replace(/^\xef\xbb\xbf/, ""), "latin1"), {
      apex: nameFromText(apex)!,
      file,
    });
    putWireValue(sink, value);
    const received = { id: 1, wire: wireOf(sink) };
    w.at = SEGMENT_ALIGN;
    if (!native.putWire(w, apex, received.wire)) return null;
    const job = { apex, file, received, steered: [], known: null, isSecondary: true };
    assert.deepEqual(compileZone(job).faults, [], text);
    return w.octets.slice(0, w.at);
  };
  return (text, apex = APEX) => {
    const fromWire = compileWire(text, apex);
    w.at = SEGMENT_ALIGN;
    if (!native.putText(w, apex, text)) return false;
    assert.deepEqual(fromWire, w.octets.slice(0, w.at), text);
    writeFileSync(file, text, "latin1");
    const { octets, more } = packZones({ apexes: [apex], files: [file] }, null);
    const story = `SEED=${SEED} ${apex} ${JSON.stringify(text)} ${JSON.stringify([...more])}`;
    assert.ok(more.size === 0 && Buffer.compare(octets, w.octets.subarray(0, w.at)) === 0, story);
    return true;
  };
}

test("usual zones are compiled", { skip }, (t) => {
  const compiles = createComparison(t);
  const hosted = kept("hosted.zone");
  const texts = {
    hosted,
    "other forms": kept("other-forms.zone"),
    "from Windows": `\xef\xbb\xbf${hosted.replaceAll("\n", "\r\n")}`,
    "services and DS": kept("services.zone"),
    "several shards": HEAD + lines(600, (i) => `h${i}.n${i % 7} A 192.0.2.1`),
    "more endings than are remembered": HEAD + lines(400, (i) => `@ MX ${i} m${i % 300}.x.`),
    "endings beyond a pointer": HEAD + lines(150, (i) => `@ MX ${i} ${"m".repeat(40)}${i % 99}.x.`),
  };
  for (const [name, text] of Object.entries(texts)) assert.ok(compiles(text), name);
});

/** Texts that have one finding and no other. */
const FINDINGS: readonly (readonly [key: string, text: string])[] = [
  ["ZONE_FORMAT", `;BIND LOG V9\n${HEAD}`],
  ["ZONE_TTL_UNSET", HEAD.replace("$TTL 300\n", "")],
  ["ZONE_NO_SOA", HEAD.replace(/@ SOA.*/, "")],
  ["ZONE_NO_NS", HEAD.replace(/@ NS.*/, "")],
  ["ZONE_SOA_MAILBOX", HEAD.replace("host", "host@x.")],
  ["ZONE_DOT_MISSING", HEAD.replace("host", "host.example.org")],
  ["ZONE_DOT_MISSING", `${HEAD}www.example.org A 192.0.2.1`],
  ["ZONE_DOT_MISSING", `${HEAD}@ MX 1 mail.x\na.mail.x A 192.0.2.1`],
  ["ZONE_OUTSIDE", `${HEAD}a\\007example.org. A 192.0.2.1`],
  ["ZONE_SOA_MANY", `${HEAD}@ SOA ns host 2 2 3 4 5`],
  ["ZONE_SOA_NOT_AT_APEX", `${HEAD}a SOA ns host 1 2 3 4 5`],
  ["ZONE_CNAME_NOT_ALONE", `${HEAD}a CNAME x.\na TXT a`],
  ["ZONE_CNAME_MANY", `${HEAD}a CNAME x.\na CNAME y.`],
  ["ZONE_TTL_MIXED", `${HEAD}ns 5 A 192.0.2.2`],
  ["ZONE_TTL_RANGE", `${HEAD}a 2147483648 A 192.0.2.1`],
  ["ZONE_DUPLICATE", `${HEAD}@ NS NS`],
  ["ZONE_TARGET_CNAME", `${HEAD}@ MX 1 a\na CNAME x.`],
  ["ZONE_TARGET_CNAME", `${HEAD}@ SRV 1 1 1 a\na CNAME x.`],
  ["ZONE_NAME_LETTERS", `${HEAD}\\195\\188 A 192.0.2.1`],
  ["ZONE_NAME_LETTERS", `${HEAD}a PTR \\# 4 02c3bc00`],
  ["ZONE_NAME_REMARK", `${HEAD}#a A 192.0.2.1`],
  ["ZONE_TEXT_LETTERS", `${HEAD}a TXT "\xfc"`],
  ["ZONE_TEXT_QUOTES", `${HEAD}a TXT \xe2\x80\x9ca`],
  ["ZONE_GLUE_MISSING", `${HEAD}@ NS a\na TXT a`],
  ["ZONE_OCCLUDED", `${HEAD}a NS x.\nb.a A 192.0.2.1`],
  ["ZONE_OCCLUDED", `${HEAD}a NS x.\nb.a NS x.`],
  ["ZONE_OCCLUDED", `${HEAD}a NS x.\nb.a DS 1 13 2 ab`],
  ["ZONE_OCCLUDED", `${HEAD}a NS x.\na HTTPS 1 .`],
  ["ZONE_CNAME_NOT_ALONE", `${HEAD}a CNAME x.\na DS 1 13 2 ab`],
  ["ZONE_DOT_MISSING", `${HEAD}@ HTTPS 1 cdn.x alpn=h2`],
  ["ZONE_DUPLICATE", `${HEAD}@ HTTPS 1 . alpn=h2 port=1\n@ HTTPS 1 . port=1 alpn="h2"`],
  ["ZONE_ALIAS_PARAMS", `${HEAD}@ HTTPS 0 x. alpn=h2`],
  ["ZONE_ALPN_MISSING", `${HEAD}@ SVCB 1 . no-default-alpn`],
  ["ZONE_HINT_NONE", `${HEAD}@ HTTPS 1 x. ipv4hint=auto`],
  ["ZONE_WILDCARD_NS", `${HEAD}* NS x.`],
  ["ZONE_RRSET_CUT", HEAD + lines(1500, (i) => ` TXT ${String(i).padStart(32, "x")}`)],
];

test("a zone with a finding is declined", { skip }, (t) => {
  const compiles = createComparison(t);
  const file = join(createFolder(t).folder, "zone");
  for (const [key, text] of FINDINGS) {
    writeFileSync(file, text, "latin1");
    const { faults } = compileZone({ apex: APEX, file, steered: [], known: null });
    assert.deepEqual([faults.map((one) => one.key), compiles(text)], [[key], false], text);
  }
});

test("zones at the limits of size are declined or equal", { skip }, (t) => {
  const compiles = createComparison(t);
  const deep = Array(110).fill("a").join(".");
  const texts = [
    HEAD + lines(6000, (i) => `${i} A 1.1.1.1`),
    HEAD + lines(200, (i) => `${deep}.${i} A 1.1.1.1`),
    `${HEAD}$ORIGIN ${deep}\n${lines(400, (i) => `a MX ${i} @`)}`,
    `${HEAD}${lines(6000, () => "$ORIGIN @")}`,
    `${HEAD}a TXT ${"x".repeat(65_300)}`,
    `${HEAD}a AAAA ${"1:".repeat(32_000)}:`,
    `${HEAD}a HTTPS 1 . ipv6hint=${"::,".repeat(21_000)}::`,
    `${HEAD}a HTTPS 1 . ${`ipv6hint=${"::,".repeat(300)}:: `.repeat(70)}`,
    HEAD + lines(65, (i) => `${i} HTTPS 1 . ipv6hint=${"::,".repeat(300)}::`),
    `${HEAD};${"-".repeat(65_536)}`,
  ];
  assert.deepEqual(
    texts.filter((text) => compiles(text)),
    [],
  );
  assert.ok(compiles(`${HEAD}a TXT ${"x".repeat(64_000)}`));
});

test("inputs from the fuzzer's corpus are declined or compiled alike", { skip }, (t) => {
  const compiles = createComparison(t);
  for (const name of readdirSync(CORPUS))
    for (const apex of [APEX, "."]) compiles(kept(name), apex);
});

test("random and edited SVCB and HTTPS records are declined or compiled alike", { skip }, (t) => {
  const compiles = createComparison(t);
  const random = createPrng(SEED);
  const count = rounds(1500, 30_000);
  let compiled = 0;
  for (let i = 0; i < count; i += 1) {
    const records = lines(
      1 + (i % 2),
      () => `@ ${serviceOf(random, one(random, [".", "ns", "NS"]))}`,
    );
    if (compiles(HEAD + (i % 3 === 0 ? edited(random, records) : records))) compiled += 1;
  }
  t.diagnostic(`${compiled} of ${count} were compiled`);
  assert.ok(compiled > count / 10 && compiled < count * 0.8, `${compiled} of ${count}`);
});

test("random and edited zone texts are declined or compiled alike", { skip }, (t) => {
  const compiles = createComparison(t);
  const random = createPrng(SEED);
  const samples = [kept("hosted.zone"), kept("other-forms.zone")];
  const count = rounds(1000, 100_000);
  let compiled = 0;
  for (let i = 0; i < count; i += 1) {
    const { text, apex } =
      i % 8 < 2 ? { text: edited(random, samples[i % 8]!), apex: APEX } : randomSmallZone(random);
    if (compiles(text, apex)) compiled += 1;
  }
  t.diagnostic(`${compiled} of ${count} were compiled`);
  assert.ok(compiled > count / 5 && compiled < count * 0.8, `${compiled} of ${count}`);
});
