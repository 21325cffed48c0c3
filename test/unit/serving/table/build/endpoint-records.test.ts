// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  RRSET_COUNT,
  RRSET_LENGTH,
  RRSET_REF_DATA,
} from "../../../../../src/base/layout/gen/table.ts";
import { Type } from "../../../../../src/dns/protocol/iana.ts";
import { findRRset } from "../../../../../src/serving/answer/lookup.ts";
import {
  putRecordNode,
  putRecords,
} from "../../../../../src/serving/table/build/endpoint-records.ts";
import { createWriter } from "../../../../../src/serving/table/build/writer.ts";
import { viewsOf } from "../../../../../src/serving/table/reader.ts";

test("equal records are written once, and a node finds each type whatever the order", () => {
  const records = { w: createWriter(), known: new Map() };
  const srv = { type: "SRV", data: ["0 0 1 a."] };
  const first = putRecords(records, srv);
  const txt = putRecords(records, { type: "TXT", data: ['"a"', '"b"'] });
  const end = records.w.at;
  assert.deepEqual(putRecords(records, { ...srv }), first);
  assert.equal(records.w.at, end);

  const node = end;
  putRecordNode(records.w, [first, txt]);
  const views = viewsOf(records.w.octets);
  const dataAt = (type: number) => views.u32[(findRRset(views, node, type) + RRSET_REF_DATA) >> 2]!;
  assert.equal(dataAt(Type.SRV), first.data);
  assert.equal(dataAt(Type.TXT), txt.data);
  assert.equal(findRRset(views, node, Type.MX), 0);
  assert.equal(views.u16[(txt.data + RRSET_COUNT) >> 1], 2);
  assert.equal(views.u16[(txt.data + RRSET_LENGTH) >> 1], 2 * (12 + 2));
});
