// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { createOrder, createOrderPlace } from "../../../../src/base/common/order.ts";

test("the longest-waiting entry comes first, as in a plain reference list", () => {
  const steps = fc.array(fc.record({ who: fc.nat(5), leaves: fc.boolean() }));
  fc.assert(
    fc.property(steps, (list) => {
      const order = createOrder<number>();
      const places = Array.from({ length: 6 }, (_, i) => createOrderPlace(i));
      let model: number[] = [];
      for (const { who, leaves } of list) {
        model = model.filter((one) => one !== who);
        if (leaves) order.remove(places[who]!);
        else {
          order.toEnd(places[who]!);
          model.push(who);
        }
        assert.equal(order.first, model[0] ?? null);
      }
      for (const one of model) {
        assert.equal(order.first, one);
        order.remove(places[one]!);
      }
      assert.equal(order.first, null);
    }),
  );
});

test("a late entry is inserted at its correct position", () => {
  fc.assert(
    fc.property(fc.array(fc.nat(9)), (times) => {
      const order = createOrder<number>();
      const places = times.map((_, i) => createOrderPlace(i));
      for (const [i, time] of times.entries())
        order.insertInOrder(places[i]!, (j) => times[j]! > time);
      for (const i of [...times.keys()].sort((a, b) => times[a]! - times[b]!)) {
        assert.equal(order.first, i);
        order.remove(places[i]!);
      }
      assert.equal(order.first, null);
    }),
  );
});
