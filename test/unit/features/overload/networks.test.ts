// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  listCoveredNetworks,
  resolverNetworkToText,
  widenNetwork,
} from "../../../../src/features/overload/networks.ts";

const textsOf = (text: string, most = 4) =>
  listCoveredNetworks(text, most).map((one) => resolverNetworkToText(one));

test("an address counts as its /24 or /48, and a larger network as each /24 or /48 in it", () => {
  assert.deepEqual(textsOf("255.0.2.77"), ["255.0.2.0/24"]);
  assert.deepEqual(textsOf("192.0.2.0/23"), ["192.0.2.0/24", "192.0.3.0/24"]);
  assert.deepEqual(textsOf("ffff:db8:fffe::/47"), ["ffff:db8:fffe::/48", "ffff:db8:ffff::/48"]);
  assert.deepEqual(textsOf("::1"), ["::/48"]);
  assert.deepEqual([textsOf("192.0.0.0/21"), textsOf("::/0"), textsOf("x")], [[], [], []]);
});

test("a network is widened to its /16 or /32", () => {
  const wide = (text: string) =>
    resolverNetworkToText(widenNetwork(listCoveredNetworks(text, 1)[0]!), true);
  assert.equal(wide("198.51.100.1"), "198.51.0.0/16");
  assert.equal(wide("2001:db8:ffff::1"), "2001:db8::/32");
});
