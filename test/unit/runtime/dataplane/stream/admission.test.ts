// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { writeAddress } from "../../../../../src/base/system/address.ts";
import {
  clearAdmitted,
  createAdmission,
  createAdmissionTables,
} from "../../../../../src/runtime/dataplane/stream/admission.ts";

const limits = { connectionsPerClientMax: 2, connectionsPerPrefixMax: 3 };

function admission(prefixV4: number, prefixV6: number) {
  const { enter, leave } = createAdmission(
    { ...limits, prefixV4, prefixV6 },
    { ...createAdmissionTables(20, 1), thread: 0 },
  );
  const client = new Uint8Array(16);
  const as = (text: string, act: (client: Uint8Array, family: number) => unknown) => {
    client.fill(0);
    return act(client, writeAddress(text, client, 0));
  };
  return {
    enter: (text: string) => as(text, enter),
    leave: (text: string) => as(text, leave),
  };
}

test("a client and its network each have a limit on connections", () => {
  const { enter, leave } = admission(24, 48);
  assert.deepEqual(["192.0.2.1", "192.0.2.1", "192.0.2.1"].map(enter), [true, true, false]);
  assert.deepEqual(["192.0.2.2", "192.0.2.3", "192.0.3.1"].map(enter), [true, false, true]);
  leave("192.0.2.1");
  assert.deepEqual(["192.0.2.3", "192.0.2.1"].map(enter), [true, false]);
  const v6 = ["2001:db8:0:1::1", "2001:db8:0:2::1", "2001:db8:0:3::1", "2001:db8::4"];
  assert.deepEqual(v6.map(enter), [true, true, true, false]);
  assert.equal(enter("2001:db8:1::1"), true);
});

test("a network prefix need not end on an octet boundary, and families are kept apart", () => {
  const { enter } = admission(20, 128);
  const all = ["10.0.16.1", "10.0.31.1", "10.0.20.1", "10.0.32.1", "10.0.18.1"];
  assert.deepEqual(all.map(enter), [true, true, true, true, false]);
  assert.equal(enter("a00:1001::"), true);
});

test("threads count together, and one that is restarted has no connections", () => {
  const step = fc.record({ thread: fc.nat(2), host: fc.nat(40), act: fc.nat(20) });
  const property = fc.property(fc.array(step, { minLength: 200, maxLength: 400 }), (steps) => {
    const shared = createAdmissionTables(24, 3);
    const start = (thread: number) => {
      clearAdmitted({ ...shared, thread });
      return createAdmission({ ...limits, prefixV4: 30, prefixV6: 48 }, { ...shared, thread });
    };
    const threads = [0, 1, 2].map(start);
    let open: (typeof steps)[number][] = [];
    for (const one of steps) {
      const { thread, host, act } = one;
      if (act === 7) {
        threads[thread] = start(thread);
        open = open.filter((other) => other.thread !== thread);
      } else if (act < 7 && open.length > 0) {
        const [gone] = open.splice(host % open.length, 1);
        threads[gone!.thread]!.leave(Uint8Array.of(10, 0, 0, gone!.host), 4);
      } else {
        const ofNetwork = open.filter((other) => other.host >> 2 === host >> 2);
        const hasRoom = ofNetwork.length < 3 && ofNetwork.filter((o) => o.host === host).length < 2;
        assert.equal(threads[thread]!.enter(Uint8Array.of(10, 0, 0, host), 4), hasRoom);
        if (hasRoom) open.push(one);
      }
      assert.equal(threads[0]!.elsewhere(), open.filter((other) => other.thread !== 0).length);
    }
  });
  fc.assert(property, { numRuns: 20 });
});
