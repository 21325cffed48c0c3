// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildTransfersDocument } from "../../../../src/features/zones/exchange.ts";
import { transfersDocument } from "../../../../src/features/zones/schemas.ts";
import { remoteFromAddressId } from "../../../../src/steering/resource/address-remote.ts";

const lists = { primaries: [], allowTransfer: [], allowNotify: [], allowUpdate: [] };
const transfer = {
  ...lists,
  notify: ["192.0.2.1:53 k"],
  catalog: null,
  steered: "refuse",
} as const;
const zone = { apex: "a.", transfer };

test("NOTIFY targets are those of the settings, and name servers that were found", () => {
  const remote = { ...remoteFromAddressId("192.0.2.2:53")!, id: "@192.0.2.2#53" };
  const notified = [
    { remote, state: "refused", serial: 7, tries: 1, rcode: 5, sentAtMs: 0 } as const,
  ];
  const { notify } = transfersDocument.shape.parse(
    buildTransfersDocument(zone, [], { notified, sent: [], checked: [] }),
  );
  assert.deepEqual(
    notify.map(({ remote, addresses, key, last }) => [remote, addresses, key, last?.rcode]),
    [
      [null, ["192.0.2.1:53"], "k", undefined],
      [null, ["192.0.2.2:53"], null, "REFUSED"],
    ],
  );
});

test("the configured settings are returned if the transfer thread does not answer", () => {
  const { notify, hasResults } = buildTransfersDocument(zone, [], null);
  assert.deepEqual([notify.length, hasResults], [1, false]);
});
