// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { typeNumber } from "../../../../src/dns/protocol/iana.ts";
import { rdataToText } from "../../../../src/dns/protocol/rdata.ts";
import { explain } from "../../../../src/serving/answer/explain.ts";
import { countVariants, getPolicyVariants } from "../../../../src/serving/sign/variants.ts";
import type { Policy } from "../../../../src/steering/resource/types.ts";
import { bundleRings, splitIntoBundles } from "../../../../src/steering/rules/bundles.ts";
import { createPrng } from "../../../support/prng.ts";
import {
  randomSender,
  randomSteering,
  STEERED_TYPES,
  shakePlans,
  stateOfWorld,
} from "../../../support/steering/random-steering.ts";
import {
  createWorld,
  replyOf,
  type Steering,
  setFacts,
  type World,
} from "../../../support/world.ts";
import { numbered, variantTexts } from "../../serving/sign/offered.ts";

const zones = {
  "example.org.": "@ 60 SOA ns.invalid. a.invalid. 1 60 60 60 60\n@ 60 NS ns.invalid.\n",
};

function signedWorld(steering: Steering): World {
  const world = createWorld({ zones, ...steering, tableMiB: 1, planRows: 256 });
  world.kernel.isToBeSigned = () => true;
  return world;
}

function poolWorld(count: number, fields: Partial<Policy>): World {
  return signedWorld({
    pops: [{ id: "fra" }],
    pools: [{ id: "www", endpoints: numbered(count) }],
    policies: [{ id: "www", ...fields }],
    names: [{ zone: "example.org.", owner: "www.example.org.", types: ["A"], policy: "www" }],
  });
}

const QUERY = composeQuery({ name: "www.example.org.", type: "A" });

/** The last octets of the addresses that some clients get. */
function answers(world: World): number[][] {
  const random = createPrng(1);
  world.kernel.cursors.fill(0);
  return Array.from({ length: 20 }, () =>
    replyOf(world, QUERY, randomSender(random)).answers.map(({ rdata }) => rdata[3]!),
  );
}

test("a group is cut evenly into bundles of like families and weights, in whatever order it comes", () => {
  const members = numbered(28, (i) => ({ weight: i % 2 === 0 ? 1 : 3, v6: i < 14 ? "::1" : null }));
  const bundles = splitIntoBundles(members);
  const kinds = bundles.map((one) => new Set(one.map((i) => `${i % 2} ${i < 14}`)).size);
  assert.deepEqual(kinds, [1, 1, 1, 1]);
  const reversed = splitIntoBundles(members.toReversed()).map((one) =>
    one.map((i) => 27 - i).reverse(),
  );
  assert.deepEqual(reversed, bundles);
  assert.deepEqual(bundleRings(numbered(3)), [1, 2, 0]);
});

test("a free policy answers as in a zone that is not signed", () => {
  const world = poolWorld(9, { answers: 4 });
  const signed = answers(world);
  world.kernel.isToBeSigned = null;
  assert.deepEqual(answers(world), signed);
});

test("R5: a bundled answer begins as one of a single endpoint, and is filled from its bundle", () => {
  for (const [count, picker] of [
    [16, "rendezvous"],
    [16, "random"],
    [40, "wrr"],
  ] as const) {
    const bundles = splitIntoBundles(numbered(count));
    const isWithin = (answer: number[]) =>
      bundles.some((one) => answer.every((i) => one.includes(i)));
    const world = poolWorld(count, { picker, answers: 4 });
    const signed = answers(world);
    assert.ok(
      signed.every((one) => new Set(one).size === 4 && isWithin(one)),
      picker,
    );
    const firsts = signed.map((one) => one.slice(0, 1));
    assert.deepEqual(firsts, answers(poolWorld(count, { picker })), picker);
    const bundled = () => explain(world.kernel, QUERY, new Uint8Array(4), "udp").steering!.bundled;
    assert.equal(bundled(), true);
    world.kernel.isToBeSigned = null;
    assert.ok(!answers(world).every(isWithin), "a zone that is not signed knows no bundles");
    assert.equal(bundled(), undefined);
  }
});

test("the picker all returns the live members of a bundle, and each bundle in turn", () => {
  const world = poolWorld(10, { picker: "all" });
  setFacts(world, { "www/e3": { status: "down" } });
  const living = splitIntoBundles(numbered(10)).map((one) => one.filter((i) => i !== 3).join());
  const given = answers(world).map((one) => one.sort().join());
  assert.deepEqual(new Set(given), new Set(living));
});

test("V1: whatever the health, the load and the stage, an answer is among the variants", () => {
  let several = 0;
  for (let seed = 1; seed <= 2; seed += 1) {
    const random = createPrng(seed);
    const world = signedWorld(randomSteering(random));
    const states = [stateOfWorld(world)];
    for (const type of [...STEERED_TYPES, "CNAME"]) {
      const number = typeNumber(type);
      const variants = getPolicyVariants(states, "www", number);
      assert.ok(variants.ends.length <= countVariants(states, "www", number));
      const known = new Set(
        variantTexts(number, variants).map((one) => one.split(" + ").sort().join()),
      );
      const query = composeQuery({
        name: `${type === "CNAME" ? "alias" : "www"}.example.org.`,
        type,
      });
      for (let i = 0; i < 60; i += 1) {
        if (i % 10 === 0) shakePlans(random, world);
        const records = replyOf(world, query, randomSender(random)).answers;
        const given = [...new Set(records.map(({ rdata }) => rdataToText(number, rdata)))].sort();
        if (given.length === 0) continue;
        assert.ok(known.has(given.join()), `seed ${seed}: ${given}`);
        assert.ok(records[0]!.ttl <= variants.originalTtl);
        if (given.length > 2) several += 1;
      }
    }
  }
  assert.ok(several > 0);
});
