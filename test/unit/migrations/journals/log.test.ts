// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { sha256 } from "../../../../src/base/system/digest.ts";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import type { RRset } from "../../../../src/dns/zone/records.ts";
import { soaWithSerial } from "../../../../src/dns/zone/serial.ts";
import {
  readUpdates,
  serialWithUpdates,
  UPDATES_HEAD_SIZE,
  type UpdateLog,
} from "../../../../src/migrations/journals/log.ts";
import { encodeEntry } from "../../../../src/serving/transfer/journal.ts";
import type { TransferRecord, TransferStep } from "../../../../src/serving/transfer/receive.ts";
import { encodeUpdatesHead } from "../../../support/zones/journals.ts";

const apex = nameFromText("example.org.")!;
const base = new Uint8Array(sha256(new Uint8Array([1])));
const edited = new Uint8Array(sha256(new Uint8Array([2])));
const soa = (serial: number, minimum = 300): RRset => {
  const rdata = new Uint8Array(22);
  new DataView(rdata.buffer).setUint32(18, minimum);
  return { owner: apex, type: Type.SOA, ttl: 300, rdatas: [soaWithSerial(rdata, serial)] };
};
const a = (last: number, ttl = 60): TransferRecord => {
  return { owner: apex, type: Type.A, ttl, rdata: new Uint8Array([192, 0, 2, last]) };
};
const first = ({ owner, type, ttl, rdatas }: RRset): TransferRecord => {
  return { owner, type, ttl, rdata: rdatas[0]! };
};
const step = (
  from: number,
  removed: TransferRecord[],
  added: TransferRecord[],
  to = from + 1,
): TransferStep => ({ from: first(soa(from)), to: first(soa(to)), removed, added });
const logOf = (...steps: TransferStep[]): UpdateLog => ({ base, flushed: null, steps, size: 0 });

test("a journal is read back; a torn end is ignored, and earlier damage is reported", () => {
  const steps = [step(7, [], [a(1)]), step(8, [a(1)], [a(2)])];
  const parts = steps.map((one) => encodeEntry(one, new Uint8Array(16), sha256));
  const head = encodeUpdatesHead(base, edited, sha256);
  const octets = new Uint8Array(Buffer.concat([head, ...parts]));
  const whole = readUpdates(octets, sha256);
  assert.deepEqual(whole, { base, flushed: edited, steps, size: octets.length });
  for (let size = 0; size < octets.length; size += 1) {
    const cut = readUpdates(octets.slice(0, size), sha256);
    if (size < UPDATES_HEAD_SIZE) assert.equal(typeof cut, "string");
    else {
      const count = size < UPDATES_HEAD_SIZE + parts[0]!.length ? 0 : 1;
      assert.deepEqual((cut as UpdateLog).steps, steps.slice(0, count), `${size} octets`);
    }
  }
  for (let at = 0; at < octets.length; at += 1) {
    const changed = octets.slice();
    changed[at]! ^= 0x40;
    const read = readUpdates(changed, sha256);
    const inLast = at >= UPDATES_HEAD_SIZE + parts[0]!.length;
    // What was changed is never taken for an update; only the last entry may have been torn.
    if (typeof read !== "string") assert.ok(read.steps.length < 2, `octet ${at}`);
    if (!inLast && at < UPDATES_HEAD_SIZE) assert.equal(typeof read, "string", `octet ${at}`);
  }
});

test("the serial is that of the last update, and grows with an edit of the file", () => {
  const log = logOf(step(7, [], [a(2)]), step(8, [a(1)], [a(3)]));
  assert.equal(serialWithUpdates(log, base, 7), 9);
  const ofEdits = [10, 7, 6].map((serial) => serialWithUpdates(log, edited, serial));
  assert.deepEqual(ofEdits, [12, 10, 10]);
  const far = logOf(step(7, [], [a(2)], 7 + 0x7fff_fff0));
  assert.equal(serialWithUpdates(far, edited, 100), 8 + 0x7fff_fff0);
});
