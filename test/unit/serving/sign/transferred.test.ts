// SPDX-License-Identifier: Apache-2.0
/** Transfers of a zone that Azimuth signs; test/slow/dnssec/transfers.test.ts has them verified. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type, typeText } from "../../../../src/dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../../../src/dns/protocol/message.ts";
import { nameToText } from "../../../../src/dns/protocol/names.ts";
import { rdataToText } from "../../../../src/dns/protocol/rdata.ts";
import type { SignInput } from "../../../../src/serving/sign/start.ts";
import { isWholeInTable } from "../../../../src/serving/table/flattened.ts";
import { zoneSoa } from "../../../../src/serving/table/zone-records.ts";
import {
  computeZoneDifference,
  haveSameRecords,
} from "../../../../src/serving/transfer/difference.ts";
import { createPacker } from "../../../../src/serving/transfer/pack.ts";
import type { TransferRecord } from "../../../../src/serving/transfer/receive.ts";
import { axfrMessages } from "../../../../src/serving/transfer/wire.ts";
import {
  APEX,
  DAY,
  NOW,
  type SignedTable,
  signedTable,
} from "../../../support/dnssec/signed-table.ts";
import { apexText, builtZone, name } from "../../../support/table/tables.ts";
import { numbered, stateOf } from "./offered.ts";

const HINTS = "www 600 HTTPS 1 . ipv4hint=auto ipv6hint=auto\n";
const sourceOf = (...owners: string[]) =>
  builtZone(
    APEX,
    apexText(1) + HINTS,
    owners.map((one) => [`${one}.${APEX}`, "A AAAA", "policy"]),
  );
const TTLS = { ttlSecs: 30, ttlMaxSecs: 900 };
const two = stateOf(numbered(2), TTLS);
const three = stateOf(
  numbered(3, (i) => ({ v6: i === 2 ? "2001:db8::1" : null })),
  TTLS,
);

const lineOf = ({ owner, ttl, type, rdata }: TransferRecord): string =>
  `${nameToText(owner)} ${ttl} ${typeText(type)} ${rdataToText(type, rdata)}`;

/** Without the SOA. */
function axfr(table: SignedTable): string[] {
  const { views, header: zone } = table.inForce()!;
  const { rdatas, ...head } = zoneSoa(views, zone);
  const whole = { views, zone, soa: { ...head, rdata: rdatas[0]! }, flattened: null };
  const packer = createPacker({
    id: 1,
    rd: false,
    apex: name(APEX),
    type: Type.AXFR,
    room: 60_000,
  });
  const messages = [...axfrMessages(whole, packer), packer.end()!].map((one) => readMessage(one));
  const records = messages.flatMap((message) => (isMessage(message) ? message.answers : []));
  return records
    .filter(({ type }) => type !== Type.SOA)
    .map(lineOf)
    .sort();
}

function flattenedTable(): SignedTable {
  const table = signedTable();
  table.sign({ source: sourceOf("www"), states: [two], isFlattened: true });
  return table;
}

test("a flattened RRset is signed with its own TTL, and the chain lists no type that is not sent", () => {
  const own = axfr(flattenedTable()).filter((line) => line.startsWith("www."));
  assert.deepEqual(
    own.map((line) => line.replace(/^\S+ /, "").replace(/(RRSIG \S+) \d+ \d+ (\d+) .*/, "$1 $2")),
    [
      `120 NSEC ${APEX} A RRSIG NSEC HTTPS`,
      "120 RRSIG NSEC 120",
      "30 A 10.0.0.0",
      "30 A 10.0.0.1",
      "30 HTTPS 1 . ipv4hint=10.0.0.0,10.0.0.1",
      "30 RRSIG A 30",
      "30 RRSIG HTTPS 30",
    ],
  );
});

test("the serial moves if and only if a transfer changes, and the difference leads to it", () => {
  const table = flattenedTable();
  const steps: readonly (readonly [string, Partial<SignInput>, boolean])[] = [
    ["a new endpoint", { states: [two, three] }, true],
    ["the old variants go", { states: [three] }, false],
    [
      "more variants",
      { states: [stateOf(three.pools[0]!.endpoints, { ...TTLS, answers: 2 })] },
      false,
    ],
    ["another steered name", { states: [three], source: sourceOf("api", "www") }, true],
    ["the last IPv6 address is to go", { states: [three, two] }, true],
    ["it has gone", { states: [two] }, false],
    ["another TTL", { states: [stateOf(numbered(2), { ...TTLS, ttlSecs: 20 })] }, true],
    ["a renewal", { states: [two], nowSecs: NOW + 4 * DAY }, true],
  ];
  for (const [what, input, moves] of steps) {
    const [before, old] = [axfr(table), table.inForce()!.header];
    table.sign({ ...input, isFlattened: true });
    const { views, header } = table.inForce()!;
    assert.equal(header.serial > old.serial, moves, what);
    assert.equal(haveSameRecords(views, old, header), !moves, what);
    const { removed = [], added = [] } = computeZoneDifference(views, old, header) ?? {};
    const kept = before.filter((line) => !removed.some((one) => lineOf(one) === line));
    assert.deepEqual([...kept, ...added.map(lineOf)].sort(), axfr(table), what);
    const has = (pattern: RegExp) => axfr(table).some((line) => pattern.test(line));
    assert.equal(has(/^www\S+ \d+ NSEC .* AAAA/), has(/^www\S+ \d+ AAAA/), what);
  }
});

test("a steered zone that is not flattened signs nothing for transfers, until it is", () => {
  const table = signedTable();
  table.sign({ source: sourceOf("www"), states: [two] });
  assert.equal(isWholeInTable(table.inForce()!.header), false);
  table.sign({ states: [two], isFlattened: true });
  assert.equal(table.signed, 3, "A, HTTPS and the SOA");
  assert.equal(isWholeInTable(table.inForce()!.header), true);
});

test("hints for static targets are transferred from a zone without steered names", () => {
  const table = signedTable();
  table.sign({ source: builtZone(APEX, `${apexText(1)}${HINTS}www 60 A 192.0.2.1\n`) });
  const lines = axfr(table).filter((line) => / (RRSIG )?HTTPS \d/.test(line));
  assert.match(
    lines.join("\n"),
    /^\S+ 60 HTTPS 1 \. ipv4hint=192\.0\.2\.1\n\S+ 60 RRSIG HTTPS [^\n]*$/,
  );
});
