// SPDX-License-Identifier: Apache-2.0
/** same-octets of native/src/zones/record_run.hh: a transfer has the same result with and without the addon. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Type } from "../../src/dns/protocol/iana.ts";
import type { ReadRun } from "../../src/dns/protocol/message.ts";
import { ROOT_NAME } from "../../src/dns/protocol/names.ts";
import { createWire, putWireRecord, wireOf } from "../../src/dns/zone/wire-zone.ts";
import { readNativeRun } from "../../src/runtime/dataplane/native-runs.ts";
import {
  createReceiver,
  type TransferRecord,
  takeMessage,
} from "../../src/serving/transfer/receive.ts";
import { rounds } from "../support/long.ts";
import { nativeForTests } from "../support/native.ts";
import { createPrng, nextRandom } from "../support/prng.ts";
import { APEX, recordOf, soaLine, transferMessage } from "../support/zones/transfers.ts";

const { addon, reason: skip } = nativeForTests();
const SEED = Number(process.env["SEED"] ?? 1);
const CORPUS = join(import.meta.dirname, "../fuzz/corpus/native-run");
const SOA = recordOf(soaLine(1));
const LONG_NAME = `${"a".repeat(63)}.`.repeat(3) + "b".repeat(49);

const USUAL = [
  "WWW 0 A 0.9.10.255",
  "www 2147483647 A 192.0.2.100",
  `${LONG_NAME} 60 CNAME ${LONG_NAME}`,
  "*._x 60 NS Name.Example.NET.",
  "@ 60 MX 0 .",
  "@ 60 MX 65535 www",
  "1 60 PTR www",
  "a\\.b 60 CNAME \\(\\032",
  "xexample.org. 60 A 192.0.2.1",
  "_sip._udp 60 SRV 1 20 5060 www",
  't 60 TXT "" "a;b(c)" "\\000\\031\\"\\\\\\127\\255"',
  "v6 60 AAAA ::ffff:192.0.2.1",
  "v6 60 AAAA 2001:db8:a:bc:def:ffff:0:1",
];

const UNUSUAL = [
  "a 2147483648 A 192.0.2.1",
  "a 60 NONE A 192.0.2.1",
  "a 60 A \\# 3 010203",
  "a 60 AAAA \\# 4 01020304",
  "a 60 TXT \\# 0",
  "a 60 TXT \\# 2 0261",
  "a 60 MX \\# 1 00",
  "a 60 SRV \\# 8 0000000000000000",
  "a 60 NSEC b A",
  soaLine(1),
];

const composeLines = (lines: readonly string[]): Uint8Array =>
  transferMessage(Type.AXFR, lines.map(recordOf), { questions: [] });

interface Options {
  readonly apex?: Uint8Array;
  readonly recordsMax?: number;
}

/** Receives the first message of an AXFR, and then these. */
function receive(messages: readonly Uint8Array[], isNative: boolean, options: Options) {
  const { apex = APEX, recordsMax = Infinity } = options;
  const sink = createWire();
  let nativeCount = 0;

  const onRecord = (record: TransferRecord): void => putWireRecord(sink, record);
  const readRun: ReadRun = (message, at, countMax) => {
    const run = readNativeRun(addon!, sink, message, at, countMax);
    nativeCount += run.count;
    return run;
  };
  const query = { apex, type: Type.AXFR, id: 7, serial: 0, recordsMax, octetsMax: Infinity };
  const receiver = createReceiver({ ...query, onRecord, readRun: isNative ? readRun : undefined });

  const questions = [{ name: apex, type: Type.AXFR, class: SOA.class }];
  const head = [SOA, recordOf("@ 60 NS ns")].map((record) => ({ ...record, owner: apex }));
  const all = [transferMessage(Type.AXFR, head, { questions }), ...messages];
  const receipts = all.map((message) => takeMessage(receiver, message.slice()));
  return { nativeCount, result: { receipts, wire: wireOf(sink), count: receiver.records } };
}

/** Returns how many records the addon has read. */
function compare(messages: readonly Uint8Array[], options: Options = {}): number {
  const { nativeCount, result } = receive(messages, true, options);
  const story = `SEED=${SEED} ${Buffer.from(messages[0]!.subarray(0, 600)).toString("hex")}`;
  assert.deepEqual(result, receive(messages, false, options).result, story);
  return nativeCount;
}

test("the addon reads common records, and resumes after each record that it cannot read", {
  skip,
}, () => {
  assert.equal(compare([composeLines(USUAL)]), USUAL.length);
  for (const line of UNUSUAL) {
    assert.equal(compare([composeLines([line])]), 0, line);
    compare([composeLines([...USUAL, line, ...USUAL])]);
  }
  assert.equal(compare([composeLines(["a 60 NSEC b A", ...USUAL])]), USUAL.length);
  assert.equal(compare([composeLines([". 60 NS .", "org. 60 NS a."])], { apex: ROOT_NAME }), 2);
});

test("a large zone has the same octets, even with records larger than the buffer", { skip }, () => {
  const messages = Array.from({ length: 40 }, (_, i) => {
    const hosts = Array.from({ length: 300 }, (_, k) => `h${i}-${k} 60 A 192.0.2.1`);
    const large = `t${i} 60 TXT \\# 20480 ${"ff".repeat(20_480)}`;
    return composeLines([...hosts, ...USUAL, ...(i % 8 === 0 ? [large] : [])]);
  });
  assert.ok(compare(messages) > 12_000);
});

test("a run ends at the limit of records, and none follows the last SOA", { skip }, () => {
  assert.equal(compare([composeLines(USUAL)], { recordsMax: 5 }), 3);
  assert.equal(compare([composeLines([soaLine(1), ...USUAL])]), 0);
});

test("damaged messages, and the inputs of the fuzzer, have the same results", { skip }, () => {
  const kept = readdirSync(CORPUS).map((name) => new Uint8Array(readFileSync(join(CORPUS, name))));
  for (const message of kept) compare([message], { apex: ROOT_NAME });

  const prng = createPrng(SEED);
  const below = (limit: number): number => nextRandom(prng) % limit;
  const octets = [0, 1, 12, 63, 64, 0xc0, 0xc1, 0xff];
  for (let round = 0; round < rounds(3000, 200_000); round += 1) {
    const message = composeLines([0, 1, 2].map(() => USUAL[below(USUAL.length)]!));
    for (let edits = 1 + below(2); edits > 0; edits -= 1) {
      const octet = below(2) === 0 ? below(256) : octets[below(octets.length)]!;
      message[6 + below(message.length - 6)] = octet;
    }
    const size = below(8) === 0 ? below(message.length) : message.length;
    compare([message.subarray(0, size)]);
  }
});
