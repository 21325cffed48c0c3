// SPDX-License-Identifier: Apache-2.0
/** Any octets as a frame: the program passes it as it came, or gives a sound answer. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { isMessage, readMessage } from "../../src/dns/protocol/message.ts";
import { queryFrame, readFrame } from "../support/kernel/frames.ts";
import { richWorld } from "../support/kernel/parity-worlds.ts";
import { askXdp, compareXdpCounters, openXdpWorld, xdpReason } from "../support/kernel/xdp.ts";
import { TAGS } from "../support/kernel/xdp-network.ts";
import { rounds } from "../support/long.ts";
import { nativeForTests } from "../support/native.ts";
import "../support/seeded.ts";

const { addon, reason } = nativeForTests();
const skip = xdpReason(addon, reason);

const octet = fc.integer({ min: 0, max: 255 });
const address = fc.oneof(
  fc.uint8Array({ minLength: 4, maxLength: 4 }),
  fc.uint8Array({ minLength: 16, maxLength: 16 }),
);
const query = fc.record({
  name: fc.constantFrom("www.example.org.", "p-turn.example.org.", "gone.example.org."),
  type: fc.constantFrom("A", "AAAA", "TXT"),
  client: address,
  tag: fc.constantFrom(...TAGS, "81000008", "88a8006481000007"),
});

test("a frame is passed on unchanged or gets a valid answer", { skip }, () => {
  const { program, close } = openXdpWorld(addon!, richWorld);
  let answered = 0;
  const check = (frame: Uint8Array): void => {
    const out = new Uint8Array(4096);
    const { action, size } = program.run(frame, out);
    if (action === "pass") {
      assert.deepEqual(out.slice(0, size), frame);
      return;
    }
    assert.equal(action, "answer");
    assert.ok(isMessage(readMessage(readFrame(out.subarray(0, size)).message)));
    answered += 1;
  };
  fc.assert(fc.property(fc.uint8Array({ minLength: 14, maxLength: 600 }), check));
  const spoiled = fc.array(fc.tuple(fc.nat(140), octet), { maxLength: 3 });
  fc.assert(
    fc.property(query, spoiled, fc.nat(40), ({ client, tag, ...question }, changes, more) => {
      const frame = queryFrame(client, composeQuery({ ...question, edns: {} }), { tag });
      const longer = new Uint8Array(frame.length + more);
      longer.set(frame);
      for (const [at, value] of changes) if (at < frame.length) longer[at] = value;
      check(longer);
    }),
    { numRuns: 2000 },
  );
  assert.ok(answered > 100, `${answered} were answered`);
  close();
});

/** Hints, shares, affinity, a rollout and a delegation. */
const CDN_QUESTIONS = [
  ["s-sticky3", "HTTPS"],
  ["auto", "HTTPS"],
  ["p-shares", "AAAA"],
  ["any.p-names", "A"],
  ["p-staged", "A"],
  ["x.sub", "A"],
] as const;

// A spoiled frame mostly fails at its checksum. These have the right one.
test("a corrupted CDN query is passed on, or answered as by the native kernel", {
  skip,
}, (t) => {
  const xdp = openXdpWorld(addon!, richWorld);
  t.after(() => xdp.close());
  const changes = fc.array(fc.tuple(fc.nat(100), octet), { minLength: 1, maxLength: 2 });
  for (const [owner, type] of CDN_QUESTIONS) {
    const question = { name: `${owner}.example.org.`, type, edns: {}, ecs: "192.0.2.0/24" };
    const before = xdp.answered;
    fc.assert(
      fc.property(address, changes, fc.nat(), (client, spoiled, chance) => {
        const message = composeQuery(question);
        for (const [at, value] of spoiled) message[at % message.length] = value;
        askXdp(xdp, client, message, chance);
      }),
      { numRuns: rounds(500, 10_000) },
    );
    assert.ok(xdp.answered - before > 50, `${owner}: ${xdp.answered - before} were answered`);
  }
  compareXdpCounters(xdp, []);
});
