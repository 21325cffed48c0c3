// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  compileUnreceived,
  fitsPacked,
  PackBuilder,
  readPack,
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
}, () => {
  const builder = new PackBuilder();
  const add = (version, settings = {}, tableSize = TABLE_SIZE) =>
    builder.add({ ...wantedZone(plain!.apex), file: plain!.file, ...settings }, version, tableSize);

  for (const received of [zoneText(1, "more TXT text"), zoneText(2)].map((one) =>
    versionOfText(one),
  )) {
    assert.ok(add(received) && add(versionOfText(zoneText(9))));
    const result = readPack(builder.take([received])).get("example.org.")!;
    const whole = compileZone({ ...plain!, received, known: null, isSecondary: true });
    assert.deepEqual([...shardDigestsOf(result.built!)], [...shardDigestsOf(whole.built!)]);
    assert.deepEqual([result.faults, result.files], [whole.faults, whole.files]);

    const { file } = plain!;
    const zones = [plain, { ...plain, file: "other" }, { ...steered, file }, { ...digested, file }];
    assert.deepEqual(
      zones.map((zone) => fitsPacked(zone, result)),
      [true, false, false, false],
    );
    assert.deepEqual(builder.take([received]).zones, []);
  }

  const usual = versionOfText(zoneText(1));
  assert.ok(!add(usual, { steered: true }) && !add(usual, { transfer: digested!.transfer }));
  assert.ok(!add(usual, {}, 1024));
  for (const line of ["@ CNAME other.example.", "a ALIAS other.example."])
    assert.ok(!add(versionOfText(zoneText(1, line))), line);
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
