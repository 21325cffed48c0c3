// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { countQueries, readQueryFile } from "../../../../src/features/compare/query-file.ts";
import { DNSTAP_CONTENT_TYPE, dnstapMessages } from "../../../../src/runtime/telemetry/dnstap.ts";
import { createFolder } from "../../../support/control.ts";

function read(t: TestContext, content: Uint8Array | string): string | string[] {
  const file = join(createFolder(t).folder, "queries");
  writeFileSync(file, content);
  const found = readQueryFile(file, () => {});
  if (typeof found === "string") return found;
  return found.questions.map(({ name, type, count, clients }) =>
    [name, type, count, ...clients().map((one) => one.subnet(0))].join(" "),
  );
}

const u32 = (...values: number[]) => Buffer.from(Uint32Array.from(values).buffer).swap32();
const QUERIES = [
  composeQuery({ name: "b.example.", type: "AAAA" }),
  composeQuery({ name: "A.example.", type: "A", ecs: "198.51.100.0/24" }),
  composeQuery({ name: "a.example.", type: "A" }),
  composeQuery({ name: "example.", type: "AXFR" }),
  composeQuery({ name: "example.", type: "SOA", opcode: 5 }),
];
const CAPTURED = ["a.example. 1 2 198.51.100.0/24 192.0.2.7/32", "b.example. 28 1 192.0.2.7/32"];

test("a query list is read in any encoding, case and line ending", (t) => {
  const text =
    'Queries of May\n\n; comment\nb.example AAAA\n"A.example.","a"\na.example\tA\nexample ANY';
  const forms = [
    text,
    `\ufeff${text}`,
    text.replaceAll("\n", "\r\n"),
    text.replaceAll("\n", "\r"),
    Buffer.from(`\ufeff${text}`, "utf16le"),
  ];
  for (const form of forms) assert.deepEqual(read(t, form), ["a.example. 1 2", "b.example. 28 1"]);
  for (const other of ["", "zones:\n  a: b\n", Buffer.alloc(3e6, 7)])
    assert.match(String(read(t, other)), /is not a packet capture, a dnstap file, or a list/);
});

test("a truncated capture larger than the buffer is read, skipping transfers and updates", (t) => {
  const packetOf = (query: Uint8Array) => {
    const ip = Buffer.alloc(28);
    ip.set([0x45, 0, 0, 0, 0, 0, 0, 0, 0, 17, 0, 0, 192, 0, 2, 7]);
    return Buffer.concat([u32(0, 0, 28 + query.length, 28 + query.length), ip, query]);
  };
  const other = Buffer.concat([u32(0, 0, 60_000, 60_000), Buffer.alloc(60_000)]);
  const packets = QUERIES.flatMap((one) => [...Array(40).fill(other), packetOf(one)]);
  const head = u32(0xa1b2c3d4, 0x00020004, 0, 0, 65_535, 101);
  assert.deepEqual(
    read(t, Buffer.concat([head, ...packets, packetOf(QUERIES[0]!).subarray(0, 50)])),
    CAPTURED,
  );
  assert.match(String(read(t, head)), /has no DNS query/);
});

test("dnstap is read, and its responses do not count the queries twice", (t) => {
  const sample = {
    transport: 0,
    family: 4,
    client: Uint8Array.of(192, 0, 2, 7),
    port: 1,
    receivedAt: 0,
    answeredAt: 0,
  };
  const frames = QUERIES.flatMap((query) =>
    dnstapMessages({ identity: "", version: "" }, { ...sample, query, answer: query }),
  );
  const type = Buffer.from(DNSTAP_CONTENT_TYPE);
  const start = Buffer.concat([u32(0, 12 + type.length, 2, 1, type.length), type]);
  const file = Buffer.concat([
    start,
    ...frames.flatMap((one) => [u32(one.length), one]),
    u32(0, 4, 3),
  ]);
  assert.deepEqual(read(t, file), CAPTURED);
  assert.deepEqual(read(t, file.subarray(0, -20)), CAPTURED);
});

test("bounded: random names do not push out the frequent ones, and all are counted", () => {
  const queries = Array.from({ length: 3000 }, (_, i) => {
    const name = nameFromText(i % 3 === 0 ? "www.example" : `r${i}.example`)!;
    return {
      question: { name, type: 1, class: 1 },
      client: Uint8Array.of(10, 0, i >> 8, i),
      bits: 32,
    };
  });
  const { questions, rare } = countQueries(queries, 100);
  assert.ok(questions.length <= 100);
  assert.deepEqual([questions[0]!.count, questions[0]!.clients().length], [1000, 500]);
  assert.equal(
    questions.reduce((sum, { count }) => sum + count, rare),
    3000,
  );
});
