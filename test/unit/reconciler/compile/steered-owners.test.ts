// SPDX-License-Identifier: Apache-2.0
/** Many steered names of one zone: compiled as a whole, and edited in the table. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { editSource } from "../../../../src/reconciler/compile/zone-source.ts";
import { findZone, readZoneHeader } from "../../../../src/serving/table/table-image.ts";
import {
  compactNames,
  iterateSteeredNames,
  withNames,
} from "../../../../src/steering/resource/steered-names.ts";
import type { SteeredNames } from "../../../../src/steering/resource/types.ts";
import { rounds } from "../../../support/long.ts";
import {
  applied,
  builtMap,
  builtSteering,
  name,
  newImage,
  policy,
} from "../../../support/table/tables.ts";

const APEX = "example.org.";
const octets = Buffer.from(`$TTL 300
@ SOA ns hostmaster 1 7200 1800 259200 120
@ NS ns
ns A 192.0.2.53
text TXT a
alias CNAME text
deep.ent A 192.0.2.1
cut NS ns.example.net.
`);
const LONG = `${"x".repeat(60)}.`.repeat(3);
const ROWS = Array.from({ length: 1400 }, (_, i) => {
  return { owner: `n${i + 1000}.${LONG}${APEX}`, types: ["A", "AAAA"], policy: i % 2 ? "p" : "q" };
});
const compile = (steered: SteeredNames) =>
  compileZone({ apex: APEX, file: "org", octets: new Uint8Array(octets), steered, known: null });

test("packed names give the same table as their rows, and API names that do not fit are omitted", () => {
  const rows = [
    ...ROWS.slice(0, 40),
    { owner: `z\\.\\032.${APEX}`, types: ["CNAME"], policy: "p" },
  ];
  const expected = compile(rows).built!;
  assert.deepEqual(compile(compactNames(rows)).built, expected);
  const unfit = [{ types: ["TXT"], policy: "r", isFromApi: true }] as const;
  const { built, faults } = compile(
    withNames(rows, [
      [`text.${APEX}`, unfit],
      [`a.cut.${APEX}`, unfit],
    ]),
  );
  assert.deepEqual(built, expected);
  assert.deepEqual(
    faults.map(({ key }) => key),
    ["ZONE_STEERED_LEFT_OUT", "ZONE_STEERED_LEFT_OUT"],
  );
});

test("an edit of a few names gives the result of a full compilation, or is declined", () => {
  const owners = [
    "a",
    "b.a",
    "c.b.a",
    "*.a",
    "*",
    "text",
    "alias",
    "ent",
    "x.ent",
    "cut",
    "x.cut",
    "ns",
  ];
  const change = fc.tuple(
    fc.constantFrom(APEX, ROWS[5]!.owner, ...owners.map((one) => `${one}.${APEX}`)),
    fc.constantFrom(...[[], [], ["A"], ["CNAME"], ["AAAA", "TXT"]]),
    fc.constantFrom("p", "q"),
  );
  const image = newImage(64 << 20);
  const map = builtMap("world");
  const policies = ["p", "q"].map((id) => policy(id, "world"));
  const steering = builtSteering(policies, [map]);
  let { built, source } = compile(compactNames(ROWS));
  applied(image, { revision: 1, put: [built!], maps: [map], steering, planRows: [0, 1] });
  let edits = 0;
  const lists = fc.sample(fc.array(change, { minLength: 1, maxLength: 2 }), {
    numRuns: rounds(10, 300),
    seed: 5,
  });
  for (const [i, list] of lists.entries()) {
    const steered = withNames(
      source!.steered,
      list.map(([owner, types, id]) => [owner, types.length === 0 ? [] : [{ types, policy: id }]]),
    );
    const { header, policies: own } = findZone(image, name(APEX))!;
    const inForce = {
      views: image.views,
      header: readZoneHeader(image.views, header.ref),
      policies: own,
    };
    const edit = editSource(source!, octets, inForce, steered);
    if (edit === null) continue;
    const whole = compile(steered);
    assert.deepEqual(whole.faults, [], JSON.stringify(list));
    assert.deepEqual(
      [edit.built.shards.digests, edit.built.ownerCount],
      [whole.built!.shards.digests, whole.built!.ownerCount],
    );
    ({ built, source } = edit);
    applied(image, { revision: i + 2, put: [built] });
    edits += 1;
  }
  assert.ok(edits >= 3, `${edits} edits`);
  assert.ok([...iterateSteeredNames(source!.steered)].length > 1390);
});
