// SPDX-License-Identifier: Apache-2.0
/** With the errors of drivers that no test machine has. test/slow/kernel/xdp-links.test.ts has real links. */
import assert from "node:assert/strict";
import { constants } from "node:os";
import { test } from "node:test";
import { getSystemErrorName } from "node:util";
import type { XdpLink } from "../../../../../src/runtime/dataplane/threads.ts";
import { LinkSet } from "../../../../../src/runtime/dataplane/xdp/links.ts";
import { isRealTime } from "../../../../../src/runtime/dataplane/xdp/program.ts";
import { link } from "../../../../support/kernel/xdp-network.ts";

const card = (index: number, more = {}) => link(index, "eth0", more);

/** `results` are those of the calls of `attach`, in their order. The link 99 has lost its interface. */
function createSet(results: (string | number)[], earlier: readonly XdpLink[] = []) {
  const calls: string[] = [];
  const program = {
    attach(interfaceIndex: number, mode: XdpLink["mode"]) {
      calls.push(`attach ${interfaceIndex}`);
      const descriptor = results.shift()!;
      return typeof descriptor === "string" ? descriptor : { interfaceIndex, mode, descriptor };
    },
    enterLink(entered: XdpLink) {
      calls.push(`enter ${entered.descriptor}`);
      return entered.descriptor === 99 ? "ENOLINK" : entered;
    },
    detachLink: ({ descriptor }: XdpLink) => void calls.push(`detach ${descriptor}`),
  };
  return { set: new LinkSet(program, "native", earlier), calls };
}

test("K1: a link is recorded, and only a dead one is replaced", () => {
  const earlier = [20, 99, 22].map((descriptor, i) => {
    return { interfaceIndex: 4 + i, mode: "native", descriptor } as const;
  });
  const { set, calls } = createSet([30], earlier);
  set.keepOnly([4, 5]);
  for (const one of [card(4), card(5), card(4), card(4, { mtu: 1400 })]) {
    assert.equal(set.keep(one), null);
  }

  assert.equal(calls.join(), "detach 22,enter 20,enter 99,detach 99,attach 5,enter 20");
  assert.deepEqual(
    set.list().map(({ descriptor }) => descriptor),
    [20, 30],
  );
});

test("K2: an interface of another program is tried again only on request", () => {
  const { set, calls } = createSet(["EBUSY", 30]);
  for (const mtu of [1500, 1500, 1400]) {
    assert.match(set.keep(card(4, { mtu }))!, /^another XDP program.*azimuth reload$/);
  }
  assert.equal(calls.length, 1);

  set.retry();
  assert.equal(set.keep(card(4)), null);
});

test("K3: a driver that has refused is asked again after a change, and on request", () => {
  const { set, calls } = createSet(["ERANGE", "EINVAL", 30]);
  for (let i = 0; i < 2; i += 1) {
    assert.match(set.keep(card(5, { mtu: 9000 }))!, /ERANGE.*lower its MTU of 9000/);
  }
  for (let i = 0; i < 2; i += 1) {
    assert.match(set.keep(card(5))!, /EINVAL.*fewer queues.*LRO.*azimuth reload/);
  }
  assert.equal(calls.length, 2);

  set.retry();
  assert.equal(set.keep(card(5)), null);
});

test("a driver without XDP, a VLAN and a missing interface each get their remedy", () => {
  const code = getSystemErrorName(-constants.errno.EOPNOTSUPP);
  const { set } = createSet([code, code]);
  assert.match(set.keep(card(4))!, /ethtool -K eth0 lro off.*azimuth reload.*mode: generic$/);
  assert.match(set.keep(card(5, { kind: "vlan" }))!, /name its parent interface/);
  assert.equal(set.keep(null), "there is no Ethernet interface of this name");
});

test("a real-time kernel is known by its version text, or by its flag", () => {
  assert.ok(isRealTime("#1 SMP PREEMPT_RT Debian 6.12.38-1 (2025-07-16)", ""));
  assert.ok(isRealTime("#1 SMP", "1\n"));
  assert.ok(!isRealTime("#1 SMP PREEMPT_DYNAMIC Debian 6.12.38-1 (2025-07-16)", ""));
});
