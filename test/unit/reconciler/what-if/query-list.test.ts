// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { addressText } from "../../../../src/base/common/address.ts";
import { parseQueryList, readQueryList } from "../../../../src/reconciler/what-if/query-list.ts";
import { createFolder } from "../../../support/control.ts";

const partsOf = (text: string): Record<string, number> =>
  Object.fromEntries(
    parseQueryList(text).clients.map(({ address, part }) => [addressText(address), part]),
  );

test("query lists in common formats give the same clients", () => {
  const wanted = { "192.0.2.1": 0.75, "2001:db8::1": 0.25 };
  const texts = [
    "192.0.2.1\n192.0.2.1\n192.0.2.1\n2001:db8::1\n",
    "      3 192.0.2.1\r\n      1 2001:db8::1\r\n",
    "3 ::ffff:192.0.2.1\n1 2001:db8::1",
    'client,queries\r192.0.2.1,300\r"2001:DB8::1",100\r',
    '"192.0.2.1","3,000"\n"2001:db8::1","1,000"',
    "192.0.2.1;3.000\n2001:db8::1;1.000",
    "Clients of December\n\nip;count\n192.0.2.1;3\n2001:db8::1;1\n",
  ];
  for (const text of texts) assert.deepEqual(partsOf(text), wanted, text);
  assert.equal(parseQueryList(texts.at(-1)!).skipped, 2);
  assert.deepEqual(partsOf("198.51.100.0/24 5"), { "198.51.100.0": 1 });
});

test("a file in UTF-16 is read; a capture and a file without clients are refused", (t) => {
  const { write } = createFolder(t);
  const utf16 = Buffer.from("\ufeff192.0.2.1\r\n", "utf16le");
  const read = readQueryList(write("utf16.csv", utf16));
  assert.ok(!("error" in read) && read.clients.length === 1);
  const empty = new Uint8Array(24);
  empty.set([0xd4, 0xc3, 0xb2, 0xa1]);
  const capture = readQueryList(write("dns.pcap", empty));
  assert.match("error" in capture ? capture.error : "", /packet capture without DNS queries/);
  const none = readQueryList(write("none.txt", "nothing here\n"));
  assert.match("error" in none ? none.error : "", /no line with an IP address/);
});
