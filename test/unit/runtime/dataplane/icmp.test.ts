// SPDX-License-Identifier: Apache-2.0
/** test/slow/steering/probes-icmp.test.ts opens the sockets. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createIcmpOpener, findIcmpObstacle } from "../../../../src/runtime/dataplane/icmp.ts";
import { loadNative } from "../../../../src/runtime/dataplane/native.ts";

test("without the addon, opening a socket returns a reason", () => {
  const why = "ICMP probes need the native addon, but AZIMUTH_NATIVE=off is set";
  assert.equal(findIcmpObstacle(createIcmpOpener(loadNative("off"))), why);
});
