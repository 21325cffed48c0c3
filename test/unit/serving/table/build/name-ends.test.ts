// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { PLACE_MAX } from "../../../../../src/base/layout/limits.ts";
import {
  createNameEnds,
  expandNameEnd,
  findNameEnd,
  rememberNameEnd,
} from "../../../../../src/serving/table/build/name-ends.ts";
import { name } from "../../../../support/table/tables.ts";

test("names are matched case-sensitively, except for their tail", () => {
  const octets = Buffer.concat([name("Ns.Example.ORG."), name("Ns.example.org.")]);
  const size = octets.length / 2;
  const ends = createNameEnds();
  rememberNameEnd(ends, 0, size, 0, 40);
  assert.equal(findNameEnd(ends, octets, 0, size, 0), 40);
  assert.equal(findNameEnd(ends, octets, size, size, 0), -1);
  const tailed = createNameEnds();
  rememberNameEnd(tailed, 0, size, 13, 40);
  assert.equal(findNameEnd(tailed, octets, size, size, 13), 40);
  assert.equal(findNameEnd(tailed, octets, size, size, 0), -1);
});

test("offsets out of pointer range, and names beyond the capacity, are not remembered", () => {
  const ends = createNameEnds();
  rememberNameEnd(ends, 0, 5, 0, PLACE_MAX + 1);
  assert.equal(ends.count, 0);
  for (let i = 0; i < 1000; i += 1) rememberNameEnd(ends, 0, 5, 0, 12);
  assert.equal(ends.count, ends.at.length);
});

test("a name is followed over several pointers, to the owner, the apex or the root", () => {
  // Behind 12 octets of a head: a │ to the owner; b │ to a; c, root.
  const template = new Uint8Array(30);
  template.set([1, 0x61, 0xc0, 1, 1, 0x62, 0xc0, 12, 1, 0x63, 0, 0xc0, 20, 0xc0, 0], 12);
  const read = (at: number): string => {
    const into = new Uint8Array(40);
    const end = expandNameEnd(template, 0, at, name("sub.").subarray(0, 4), name("org."), into, 3);
    return Buffer.from(into.subarray(3, end)).toString("latin1");
  };
  const text = (one: string): string => Buffer.from(name(one)).toString("latin1");
  assert.equal(read(14), text("sub.org."));
  assert.equal(read(18), text("a.sub.org."));
  assert.equal(read(23), text("c."));
  assert.equal(read(25), text("org."));
});
