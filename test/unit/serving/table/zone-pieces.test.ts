// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { SEGMENT_DIGEST } from "../../../../src/base/layout/gen/table.ts";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { computePolicyVersion } from "../../../../src/serving/sign/variants.ts";
import { createArena } from "../../../../src/serving/table/arena.ts";
import { buildSteering } from "../../../../src/serving/table/build/build-steering.ts";
import { writeShard } from "../../../../src/serving/table/edit/write-nodes.ts";
import { verifyTable } from "../../../../src/serving/table/open/open.ts";
import { applyChange } from "../../../../src/serving/table/patch.ts";
import { readShard } from "../../../../src/serving/table/shard-nodes.ts";
import {
  createImage,
  findHeaderRef,
  readZoneHeader,
} from "../../../../src/serving/table/table-image.ts";
import { readVariants } from "../../../../src/serving/table/variants.ts";
import {
  findPieceProblem,
  isPiece,
  joinPieces,
  listLackingPieces,
  outlineSignedZone,
  pieceKey,
} from "../../../../src/serving/table/zone-pieces.ts";
import { zoneNode } from "../../../../src/serving/table/zone-records.ts";
import { createFolder, desiredState } from "../../../support/control.ts";
import { builtMap, digest, name } from "../../../support/table/tables.ts";

/** A zone with NSEC3 and a steered name, as it travels. Other octets need a new number of the protocol. */
const { outline, pieces: list } = JSON.parse(
  readFileSync(new URL("zone-pieces.json", import.meta.url), "utf8"),
  (_, value) =>
    /^base64:/.test(typeof value === "string" ? value : "")
      ? new Uint8Array(Buffer.from(value.slice(7), "base64"))
      : value,
);
const pieces = new Map<string, Uint8Array>(
  list.map((one: Uint8Array) => [pieceKey(one, SEGMENT_DIGEST), one]),
);
const STEERING = `
pops: { fra: { latitude: 50, longitude: 8 } }
maps: { world: { default: EU } }
pools: { web: { endpoints: { e0: { pop: fra, v4: 192.0.2.0 }, e1: { pop: fra, v4: 192.0.2.1 } } } }
policies: { web: { pool: web } }
zones: { example.org: { file: example.org.zone, steer: { www: web } } }
`;

test("the pieces of another version are served, and this version would send the same", (t) => {
  for (const [key, piece] of listLackingPieces(outline, null)) {
    assert.ok(isPiece(piece, pieces.get(key)!, digest));
    assert.equal(findPieceProblem(outline, piece, pieces.get(key)!), "");
  }
  const state = desiredState(createFolder(t).folder, STEERING);
  const maps = [builtMap("world")];
  const steering = buildSteering(state, maps, digest).value;
  const image = createImage(createArena(new Uint8Array(1 << 20)));
  const put = [joinPieces(outline, pieces)];
  const { value } = applyChange(image, { revision: 1, put, maps, steering, planRows: [0], digest });
  const { views } = image;
  assert.deepEqual(verifyTable(views, value!.root, { digest }), []);
  const header = readZoneHeader(views, findHeaderRef(image, outline.zone.apex));
  assert.deepEqual(header.signing!.facts.versions, { web: [computePolicyVersion(state, "web")] });
  const block = zoneNode(views, header, name("www.example.org."))!.steered.find(
    ({ type }) => type === Type.A,
  )!.signed!;
  assert.equal(readVariants(block).signaturesOf([Uint8Array.of(192, 0, 2, 1)])!.length, 1);
  assert.equal(listLackingPieces(outline, header).size, 0);

  assert.deepEqual(outlineSignedZone(header, ["web"]), outline);
  const nodes = [...readShard(views, header.shardRefs[0]!, header.apex).values()];
  assert.deepEqual(writeShard({ apex: header.apex, policies: ["web"], digest }, nodes), {
    octets: list[0],
    digest: header.shardDigests,
  });
});

test("a piece with a changed octet, or of another kind, is refused", () => {
  const [shard, denial] = listLackingPieces(outline, null).values();
  const octets = pieces.get(pieceKey(shard!.digest))!;
  assert.ok(!isPiece(shard!, octets.with(-1, octets.at(-1)! ^ 1), digest));
  assert.match(findPieceProblem(outline, denial!, octets), /malformed/);
  assert.match(findPieceProblem(outline, shard!, octets.subarray(0, -4)), /malformed/);
  assert.match(findPieceProblem({ ...outline, policies: [] }, shard!, octets), /names the policy/);
});
