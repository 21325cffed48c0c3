// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLineWriter } from "../../../../src/dns/zone/line-writer.ts";
import { receivedRecordToLine } from "../../../../src/dns/zone/master.ts";
import { recordOf } from "../../../support/zones/transfers.ts";

test("the lines are those of lineOfReceived, however they are cut into pieces", () => {
  const records = [
    "www 60 A 0.9.10.255",
    "www 61 A 100.99.1.200",
    "a\\.b\\032\\255.\\@ 61 MX 0 .",
    "* 0 SRV 1 2 3 Odd\\;name.invalid.",
    "@ 60 SOA ns host 4294967295 1 2 3 4",
    "@ 60 NSEC www",
    "@ 60 APL \\# 0",
    "@ 60 A \\# 1 00",
    "@ 60 TYPE65280 \\# 2 00ff",
    "@ 60 HTTPS 1 . ipv4hint=auto",
    `@ 60 TXT ${`"${"\\001".repeat(255)}" `.repeat(250)}`,
  ].map(recordOf);
  const pieces: string[] = [];
  const writer = createLineWriter((piece) => pieces.push(Buffer.from(piece).toString("latin1")));
  const all = [...records, ...records, ...records];
  for (const record of all) writer.write(record);
  writer.flush();
  assert.ok(pieces.length > 1);
  assert.deepEqual(pieces.join("").split(/(?<=\n)/), all.map(receivedRecordToLine));
});
