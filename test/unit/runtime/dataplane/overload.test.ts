// SPDX-License-Identifier: Apache-2.0
/** xdp/program.test.ts tests that C++ finds the networks that are written here. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SAMPLES_MAX, WORKERS_MAX } from "../../../../src/base/layout/limits.ts";
import {
  followSamples,
  OVERLOAD_MEMORY_SIZE,
  V6_NETWORKS,
  writeRegulars,
} from "../../../../src/runtime/dataplane/overload.ts";
import { putSample } from "../../../support/kernel/samples.ts";

const create = () => new Uint32Array(OVERLOAD_MEMORY_SIZE >> 2);

test("a network keeps its bits while others come and go", () => {
  const [words, expected] = [create(), create()];
  writeRegulars(words, [1, 2], 7);
  writeRegulars(words, [2, V6_NETWORKS], 99);
  writeRegulars(expected, [V6_NETWORKS, 2], 7);
  assert.deepEqual(words, expected);
});

test("each sample is read once, and only the newest are read if there are too many", () => {
  const words = create();
  const reader = WORKERS_MAX - 1;
  putSample(words, reader, "10.0.0.1");
  const read = followSamples(words, reader);
  const networks = (most: number) => read(most).map(({ network }) => network);
  putSample(words, reader, "255.0.2.1");
  putSample(words, reader, "fe00:db8:f001:2::1");
  assert.deepEqual(networks(9), [0xff0002, V6_NETWORKS + 0xfe000db8f001]);
  assert.deepEqual(networks(9), []);
  for (let i = 0; i < 2 * SAMPLES_MAX; i += 1) putSample(words, reader, `0.0.${i}.1`);
  assert.deepEqual(networks(2), [2 * SAMPLES_MAX - 2, 2 * SAMPLES_MAX - 1]);
});
