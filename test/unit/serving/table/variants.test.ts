// SPDX-License-Identifier: Apache-2.0
/** Blocks of variants: what is written is found again, alone and in a shard. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { indexZone } from "../../../../src/dns/zone/owner-index.ts";
import { buildShard } from "../../../../src/serving/table/build/build-shard.ts";
import { gatherNodes, NO_POLICY } from "../../../../src/serving/table/build/zone-nodes.ts";
import { spliceShard } from "../../../../src/serving/table/edit/splice-shard.ts";
import { checkShard } from "../../../../src/serving/table/open/open-shard.ts";
import { viewsOf } from "../../../../src/serving/table/reader.ts";
import { readShard, readShardNode } from "../../../../src/serving/table/shard-nodes.ts";
import {
  buildVariants,
  indexVariants,
  readVariants,
} from "../../../../src/serving/table/variants.ts";
import { subsetsOf, variantSets } from "../../../support/dnssec/variant-sets.ts";
import { apexText, digest, name, steeredOwners, zoneValue } from "../../../support/table/tables.ts";

const APEX = name("example.org.");
const addresses = (count: number, from = 0): Uint8Array[] =>
  Array.from({ length: count }, (_, i) => Uint8Array.of(10, 0, (from + i) >> 8, from + i));
const fieldsOf = (type: number, tag: number): Uint8Array =>
  Uint8Array.of(0, type, 13, 3, ...new Uint8Array(13), tag);
/** Tells the RRset and the size. */
const signatureOf = (rrset: readonly Uint8Array[], size: number): Uint8Array =>
  Uint8Array.from(Buffer.alloc(size, digest(Buffer.concat([...rrset, Uint8Array.of(size)]))));
const NODATA = {
  hash: null,
  ttl: 60,
  rdata: Uint8Array.of(0, 0, 1, 64),
  signatures: [Uint8Array.of(...fieldsOf(Type.NSEC, 1), ...APEX, 1, 2)],
};

function blockOf(rrsets: readonly Uint8Array[][], sizes = [64], type: number = Type.A): Uint8Array {
  const keys = sizes.map((size, i) => ({
    fields: fieldsOf(type, i),
    signatures: Buffer.concat(rrsets.map((rrset) => signatureOf(rrset, size))),
  }));
  const index = indexVariants(variantSets(rrsets));
  return buildVariants(index, keys, type === Type.HTTPS ? null : NODATA);
}

test("each variant has the signatures of all keys, whatever the order of its records", () => {
  const rrsets = subsetsOf(addresses(6), 3);
  const read = readVariants(blockOf(rrsets, [64, 129]));
  assert.equal(read.count, 41);
  for (const rrset of rrsets) {
    const expected = [signatureOf(rrset, 64), signatureOf(rrset, 129)];
    assert.deepEqual(read.signaturesOf(rrset.toReversed()), expected);
  }
  assert.equal(read.signaturesOf(addresses(4)), null);
  assert.deepEqual(
    read.rrsigsOf(rrsets[0]!, APEX)?.[1],
    Uint8Array.of(...fieldsOf(Type.A, 1), ...APEX, ...signatureOf(rrsets[0]!, 129)),
  );
});

test("data that differs only by trailing zeros is distinguished", () => {
  const rrsets = [0, 1, 2, 3, 4, 5].map((size) => [new Uint8Array(size)]);
  const read = readVariants(blockOf(rrsets));
  for (const one of rrsets) assert.deepEqual(read.signaturesOf(one), [signatureOf(one, 64)]);
});

test("a block without variants has the NODATA record, NSEC or NSEC3", () => {
  const read = readVariants(blockOf([]));
  assert.equal(read.signaturesOf(addresses(1)), null);
  assert.deepEqual(read.nodata, NODATA);
  const hashed = { ...NODATA, hash: new Uint8Array(20).fill(7) };
  const keys = [{ fields: fieldsOf(Type.A, 0), signatures: new Uint8Array(0) }];
  const block = buildVariants(indexVariants(variantSets([])), keys, hashed);
  assert.deepEqual(readVariants(block).nodata, hashed);
});

test("VI1: the order of the variants does not change the block, and one takes at most 75 octets", () => {
  const rrsets = subsetsOf(addresses(8), 8);
  assert.deepEqual(blockOf(rrsets.toReversed()), blockOf(rrsets));
  assert.ok(blockOf(rrsets).length - blockOf([]).length <= 255 * 75);
});

test("equal variants are refused", () => {
  assert.throws(() => blockOf([addresses(2), addresses(2)]), /no two variants are equal/);
});

test("an old block gives its signatures in the order of a new index, and says which are missing", () => {
  const old = readVariants(blockOf(subsetsOf(addresses(3), 1), [64, 96]));
  const rrsets = subsetsOf(addresses(3, 1), 1);
  const { signatures, missing } = old.signaturesFor(indexVariants(variantSets(rrsets)), 1);
  assert.deepEqual(missing, [2]);
  const kept = rrsets.slice(0, 2).flatMap((rrset) => [...signatureOf(rrset, 96)]);
  assert.deepEqual(signatures, Uint8Array.of(...kept, ...new Uint8Array(96)));
});

test("blocks stay with their node when a shard is written, read and spliced", () => {
  const steered = { type: Type.A, policy: 0, signed: blockOf(subsetsOf(addresses(4), 2)) };
  const hinted = { type: Type.HTTPS, policy: NO_POLICY, signed: blockOf([], [64], Type.HTTPS) };
  const shardOf = (text: string): Uint8Array => {
    const zone = zoneValue("example.org.", `${apexText()}www 60 HTTPS 1 . ipv4hint=auto\n${text}`);
    const index = indexZone(zone);
    const nodes = gatherNodes(zone, index, steeredOwners([["www.example.org.", "A", "p"]]));
    const built = buildShard(
      { zone, index, digest },
      { ...nodes, steeredKinds: [[], [steered, hinted]] },
    );
    assert.ok("octets" in built);
    return built.octets;
  };
  const [small, large] = [shardOf(""), shardOf("a 60 TXT a\nb 60 TXT b\nc 60 TXT c\n")];
  const views = viewsOf(large);
  assert.equal(checkShard({ views, ref: 0, length: large.length }, null), null);
  const node = readShardNode(views, 0, APEX, name("www.example.org."));
  assert.deepEqual([node?.steered, node?.hinted], [[steered], [hinted]]);
  const dropped = [...readShard(views, 0, APEX).values()].map((one) => one.name);
  assert.deepEqual(
    spliceShard({ views, ref: 0, apex: APEX, dropped, added: small, digest })?.octets,
    small,
  );
});
