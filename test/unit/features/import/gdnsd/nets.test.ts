// SPDX-License-Identifier: Apache-2.0
/** Networks of a gdnsd map, in all the forms that gdnsd takes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createDraft } from "../../../../../src/features/import/draft.ts";
import {
  convertGdnsdNets,
  maskAddressBits,
} from "../../../../../src/features/import/gdnsd/nets.ts";
import { expectTexts, parseGdnsdConfig } from "../../../../../src/features/import/gdnsd/text.ts";

function nets(text: string) {
  const draft = createDraft();
  const rows = new Map<string, readonly string[]>();
  const listOf = (value: Parameters<typeof expectTexts>[0]) => expectTexts(value, "row");
  const hash = parseGdnsdConfig("/nets", text, () => ({ error: "" }));
  const networks = convertGdnsdNets({ draft, map: "m", rows, listOf }, hash);
  return { networks, rows: Object.fromEntries(rows), notes: draft.notes.map((one) => one.text) };
}

test("networks with the same datacenters are one row", () => {
  const { networks, rows, notes } = nets(`10.0.0.0/8 => a
10.1.0.0/16 => [ b, a ], 2001:DB8::/32 => [ a ], 192.0.2.0/24 => []`);
  assert.deepEqual(networks, {
    a: { prefixes: ["10.0.0.0/8", "2001:db8::/32"] },
    "b-a": { prefixes: ["10.1.0.0/16"] },
    nobody: { prefixes: ["192.0.2.0/24"] },
  });
  assert.deepEqual(rows, { "net/a": ["a"], "net/b-a": ["b", "a"], "net/nobody": [] });
  assert.deepEqual(notes, []);
});

test("IPv4 written as IPv6 is converted, and bits beyond the prefix length are cleared", () => {
  const { networks } = nets("::c000:200/120 => a, 10.1.2.3/8 => a, 2001:db8::1/32 => a");
  assert.deepEqual(networks["a"]!.prefixes, ["192.0.2.0/24", "10.0.0.0/8", "2001:db8::/32"]);
});

test("an invalid or too long network is reported", () => {
  const { networks, notes } = nets("10.0.0.0 => a, 10.0.0.0/33 => a, x/8 => a, 2001:db8::/96 => a");
  assert.deepEqual(networks, {});
  assert.deepEqual(notes, [
    "map m: the network 10.0.0.0 is left out: no length",
    "map m: the network 10.0.0.0/33 is left out: length out of range",
    "map m: the network x/8 is left out: not an address",
    "map m: the network 2001:db8::/96 is left out: IPv6 prefixes longer than /64 are not supported",
  ]);
});

test("an address is truncated to its prefix length", () => {
  const all = Uint8Array.of(255, 255, 255, 255);
  assert.deepEqual([...maskAddressBits(all, 0)], [0, 0, 0, 0]);
  assert.deepEqual([...maskAddressBits(all, 11)], [255, 224, 0, 0]);
  assert.deepEqual([...maskAddressBits(all, 32)], [255, 255, 255, 255]);
});
