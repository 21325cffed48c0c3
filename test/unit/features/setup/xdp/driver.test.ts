// SPDX-License-Identifier: Apache-2.0
/** Virtual interfaces have neither LRO nor combined queues, so these read ethtool's output with other values. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { findLro, findQueues } from "../../../../../src/features/setup/xdp/driver.ts";

const listChannels = (max: number, used: number): string =>
  [
    ["Pre-set maximums", max],
    ["Current hardware settings", used],
  ]
    .map(
      ([title, count]) => `${title}:\nRX:\t\tn/a\nTX:\t\tn/a\nOther:\t\t1\nCombined:\t${count}\n`,
    )
    .join("");

test("a card that uses more than half of its queues gets advice on how many to use", () => {
  assert.match(findQueues("eth0", listChannels(8, 8))!, /`ethtool -L eth0 combined 4`/);
  assert.equal(findQueues("eth0", listChannels(8, 4)), null);
  assert.equal(findQueues("eth0", listChannels(1, 1)), null);
  assert.equal(findQueues("eth0", ""), null);
});

test("separate queues are made equal and halved, but those of a veth are raised", () => {
  const advise = (rx: number, tx: number, kind?: string) => {
    const list = (...counts: number[]) => `RX:\t${counts[0]}\nTX:\t${counts[1]}\nCombined:\tn/a\n`;
    return findQueues("eth0", list(16, 16) + list(rx, tx), kind)?.split("`")[1];
  };
  assert.equal(advise(16, 16), "ethtool -L eth0 rx 8 tx 8");
  assert.equal(advise(12, 12), "ethtool -L eth0 rx 8 tx 8");
  assert.equal(advise(4, 8), "ethtool -L eth0 rx 4 tx 4");
  assert.equal(advise(8, 8), undefined);
  assert.equal(advise(4, 4), undefined);
  assert.equal(advise(12, 12, "veth"), "ethtool -L eth0 rx 16");
  assert.equal(advise(16, 16, "veth"), undefined);
});

test("LRO is named only while it is on", () => {
  const listFeatures = (lro: string) =>
    `generic-receive-offload: on\nlarge-receive-offload: ${lro}\n`;
  assert.match(findLro("eth0", listFeatures("on"))!, /`ethtool -K eth0 lro off`/);
  assert.equal(findLro("eth0", listFeatures("off [fixed]")), null);
});
