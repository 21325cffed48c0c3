// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ZoneToCompile } from "../../../../src/reconciler/compile/batches.ts";
import {
  compileReceived,
  compileUnreceived,
  hasNoFinding,
} from "../../../../src/reconciler/compile/secondary-zone.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { shardDigestsOf } from "../../../../src/serving/table/packed-zone.ts";
import { loadConfigText } from "../../../../src/state/config/load.ts";
import { createFolder } from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";
import { nativeForTests } from "../../../support/native.ts";
import { savedPath, saveZone, versionOfText } from "../../../support/zones/saved-zones.ts";
import { wantedZone } from "../../../support/zones/transfer-thread.ts";

const { reason: skip } = nativeForTests();
const TABLE_SIZE = 2 ** 24;

const CONFIG = `
remotes: { main: { addresses: [192.0.2.1] } }
pops: { fra: { latitude: 50, longitude: 8 } }
pools: { edge: { endpoints: { a: { pop: fra, v4: 192.0.2.2 } } } }
policies: { www: { pool: edge } }
zones:
  example.org: { primaries: [main] }
  steered.example.org: { primaries: [main], steer: { cdn: www } }
  verified.example.org: { primaries: [main], zonemd: verify }
`;
const [plain, steered, digested] = loadConfigText("azimuth.yaml", Buffer.from(CONFIG), {
  defaultCountryFile: "",
}).value!.state.zones;

test("same-result: a secondary without a version gets the same result as from a full compilation", (t) => {
  const zone = { ...plain!, file: savedPath(createFolder(t).folder) };
  const { apex, built, faults, files } = compileZone({ ...zone, known: null });
  assert.deepEqual(compileUnreceived(zone), { apex, built, faults, files });

  assert.equal(compileUnreceived({ ...zone, unsaved: versionOfText(zoneText(1)) }), null);
  saveZone(zone.file, versionOfText(zoneText(1)));
  assert.equal(compileUnreceived(zone), null);
});

test("same-result: an ordinary received zone gets the result of a full compilation, others get none", {
  skip,
}, (t) => {
  const { folder } = createFolder(t);
  const write = (name: string, text: string) =>
    saveZone(savedPath(folder, name), versionOfText(text));
  const check = (zone: ZoneToCompile, file: string, tableSize = TABLE_SIZE) =>
    compileReceived({ ...zone, file }, tableSize);

  const texts = [write("long", zoneText(1, "more TXT text")), write("short", zoneText(2))];
  const results = texts.map((text) => check(plain!, text)!);
  for (const [i, { built, faults, files }] of results.entries()) {
    const whole = compileZone({ ...plain!, file: texts[i]!, known: null, isSecondary: true });
    assert.deepEqual([...shardDigestsOf(built!)], [...shardDigestsOf(whole.built!)]);
    assert.deepEqual([faults, files[0]!.stamp], [whole.faults, whole.files[0]!.stamp]);
  }

  for (const zone of [steered!, digested!]) assert.equal(check(zone, texts[0]!), null);
  assert.equal(
    check({ ...plain!, unsaved: versionOfText(zoneText(3)) }, texts[0]!)!.built!.serial,
    3,
  );
  assert.equal(check(plain!, texts[0]!, 1024), null);
  for (const line of ["@ CNAME other.example.", "a ALIAS other.example."]) {
    assert.equal(check(plain!, write("unusual", zoneText(1, line))), null, line);
  }
});

test("only a usual zone without further checks is sure to pass", { skip }, () => {
  const zone = wantedZone("example.org.", { primaries: ["main"] });
  const usual = versionOfText(zoneText(1)).wire;
  assert.ok(hasNoFinding(zone, usual, TABLE_SIZE));

  assert.ok(!hasNoFinding(zone, versionOfText(zoneText(1, "@ CNAME other.")).wire, TABLE_SIZE));
  assert.ok(!hasNoFinding({ ...zone, steered: true }, usual, TABLE_SIZE));
  assert.ok(!hasNoFinding({ ...zone, transfer: digested!.transfer }, usual, TABLE_SIZE));
});

test("a secondary warns of an ALIAS that leaves its name without addresses, and keeps serving", () => {
  const listFindings = (...lines: string[]) => {
    const job = { ...steered!, octets: Buffer.from(zoneText(1, ...lines)), known: null };
    const { built, faults } = compileZone({ ...job, isSecondary: true, strict: true });
    assert.notEqual(built, null);
    return faults.map(({ key }) => key);
  };
  const alias = "TYPE65401 \\# 3 017800";

  assert.deepEqual(listFindings(`a ${alias}`), ["ZONE_ALIAS_OPAQUE"]);
  assert.deepEqual(listFindings(`a ${alias}`, "a A 192.0.2.1"), []);
  assert.deepEqual(listFindings(`cdn ${alias}`), []);
  assert.deepEqual(listFindings("a TYPE65401 \\# 2 c00c"), []);
});

test("steering overrides records from a primary, but not delegations or records from a file", () => {
  const compile = (isSecondary: boolean, ...lines: string[]) => {
    const octets = Buffer.from(zoneText(1, ...lines));
    return compileZone({ ...steered!, octets, known: null, isSecondary });
  };
  const listDigests = (...lines: string[]) => [...shardDigestsOf(compile(true, ...lines).built!)];

  const address = "CDN A 192.0.2.9";
  assert.deepEqual(listDigests(address, address, "cdn TXT a"), listDigests("cdn TXT a"));
  assert.deepEqual(listDigests("cdn CNAME other.invalid."), listDigests());

  assert.equal(compile(true, "cdn NS ns.invalid.").built, null);
  assert.equal(compile(false, address).built, null);
});
