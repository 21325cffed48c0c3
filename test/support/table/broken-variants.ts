// SPDX-License-Identifier: Apache-2.0
/** The ways in which a block of variants is broken, for the tables of broken.ts. */
import type { FaultKey } from "../../../src/base/common/faults.ts";
import { RRSET_FLAG_VARIANTS } from "../../../src/base/layout/gen/enums.ts";
import * as at from "../../../src/base/layout/gen/table.ts";
import { NSEC3_HASH_SIZE } from "../../../src/base/layout/limits.ts";
import { Type } from "../../../src/dns/protocol/iana.ts";
import { signaturesAt, variantListAt, variantsAt } from "../../../src/serving/table/reader.ts";
import { entriesAt, pilotsAt } from "../../../src/serving/table/variant-key.ts";
import type { BrokenRow, Sites } from "./broken.ts";

const blockOf = (s: Sites, owner = "www", type: number = Type.A): number =>
  variantsAt(s.v, s.node(owner), s.ref(owner, type));
const nodataOf = (s: Sites): number =>
  blockOf(s) + s.v.u32[(blockOf(s) + at.VARIANTS_NODATA) >> 2]! + NSEC3_HASH_SIZE;
const keyOf = (s: Sites): number => blockOf(s) + at.VARIANTS_SIZE;

/** Name, the reason that is given, where a 16-bit number is changed, and what is added to it. */
type Row = readonly [name: string, reason: string, place: (s: Sites) => number, by: number];

const CUT = "the variants are cut off";
const UNFILLED = "the variants do not fill their block";
const UNFIT = "the keys do not fit the variants";
const LOST = "a variant is not found";

const rows: readonly Row[] = [
  ["outside", CUT, (s) => variantListAt(s.v, s.node("www")) + 2, 0xffff],
  ["crooked", CUT, (s) => variantListAt(s.v, s.node("www")), 2],
  ["length-huge", CUT, (s) => blockOf(s) + at.VARIANTS_LENGTH + 2, 0x7000],
  ["no-keys", "variants of 0 keys", (s) => blockOf(s) + at.VARIANTS_KEY_COUNT, -1],
  ["many-keys", "variants of 9 keys", (s) => blockOf(s) + at.VARIANTS_KEY_COUNT, 8],
  ["mask", "the pilots are no power of two", (s) => blockOf(s) + at.VARIANTS_BUCKET_MASK, 2],
  ["count", UNFILLED, (s) => blockOf(s) + at.VARIANTS_COUNT, 1],
  ["nodata-elsewhere", UNFILLED, (s) => blockOf(s) + at.VARIANTS_NODATA, 4],
  ["nodata-of-hints", UNFILLED, (s) => blockOf(s, "svc", Type.HTTPS) + at.VARIANTS_NODATA, 64],
  ["type", UNFIT, (s) => keyOf(s) + at.VARIANT_KEY_FIELDS, 0x100],
  ["signature-size", UNFIT, (s) => keyOf(s) + at.VARIANT_KEY_SIGNATURE_SIZE, 4],
  ["pilot", LOST, (s) => pilotsAt(s.v, blockOf(s)), 1],
  ["hash", LOST, (s) => entriesAt(s.v, blockOf(s)) + at.VARIANT_ENTRY_LOW, 1],
  ["nodata-type", "another RR", (s) => nodataOf(s) + at.RRSET_SIZE + 2, 0x100],
  ["nodata-signature", "another RR", (s) => signaturesAt(s.v, nodataOf(s)) + at.RRSET_SIZE + 2, 1],
  ["nodata-beyond", "the RRset is cut off", (s) => blockOf(s) + at.VARIANTS_LENGTH, -8],
];

const nodeRows: readonly Row[] = [
  [
    "of-static",
    "a static RRset has no variants",
    (s) => s.ref("ns1", Type.A) + at.RRSET_REF_FLAGS,
    RRSET_FLAG_VARIANTS,
  ],
  // Kernels copy these types without looking at the flags.
  [
    "steered-ds",
    "this type cannot be steered",
    (s) => s.ref("www", Type.AAAA),
    Type.DS - Type.AAAA,
  ],
];

function rowOf([name, reason, place, by]: Row, key: FaultKey): BrokenRow & { reason: string } {
  return {
    ...{ name: `variants-${name}`, base: "variants", key, opener: "open-variants", reason },
    break: (s) => {
      s.v.u16[place(s) >> 1]! += by;
    },
  };
}

export const variantRows = [
  ...rows.map((row) => rowOf(row, "TABLE_RRSET")),
  ...nodeRows.map((row) => rowOf(row, "TABLE_NODE")),
];
