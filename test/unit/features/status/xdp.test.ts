// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  COUNTER_XDP_ANSWERS,
  COUNTER_XDP_PASSED_NAME,
  COUNTER_XDP_PASSED_OPTION,
} from "../../../../src/base/layout/gen/counters.ts";
import {
  buildXdpDocument,
  listXdpWarnings,
  splitXdpByInterface,
} from "../../../../src/features/status/xdp.ts";
import { counterBlock, createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { XDP_OUTCOME_WORDS, XDP_OUTCOMES } from "../../../../src/runtime/dataplane/xdp/program.ts";
import { counterFamilies } from "../../../../src/runtime/telemetry/metrics.ts";

test("XDP that is configured but not in use is a warning", () => {
  const mode = "native" as const;
  const interfaces = [
    { name: "eth0", refusal: null },
    { name: "eth1", refusal: "EBUSY" },
  ];
  assert.deepEqual(listXdpWarnings(null), []);
  assert.deepEqual(listXdpWarnings({ mode, refusal: "no rights", interfaces: [] }), [
    "XDP is not used: no rights",
  ]);
  assert.deepEqual(listXdpWarnings({ mode, refusal: null, interfaces }), [
    "XDP is not used on eth1: EBUSY",
  ]);
});

test("the status shows the counters of the XDP reader, with each reason by name", () => {
  const memory = createMemory(16);
  const words = counterBlock(memory.shared, 3);
  words[COUNTER_XDP_ANSWERS] = 7;
  words[COUNTER_XDP_PASSED_OPTION] = 2;
  words[COUNTER_XDP_PASSED_NAME] = 1;
  const status = { mode: "native", refusal: null, interfaces: [] } as const;
  const document = buildXdpDocument(memory, 3, status)!;
  assert.equal(document.answers, 7);
  assert.equal(document.mode, "native");
  assert.deepEqual([document.passed["option"], document.passed["name"]], [2, 1]);
  assert.equal(Object.keys(document.passed).length, 12);
  assert.equal(buildXdpDocument(memory, null, status), null);
  assert.equal(buildXdpDocument(memory, 3, null), null);
});

test("each interface has its own figures, and the metrics have its name", () => {
  const memory = createMemory(16);
  const words = counterBlock(memory.shared, 3);
  const outcomes = new Float64Array(XDP_OUTCOME_WORDS);
  const passedName = COUNTER_XDP_PASSED_NAME - COUNTER_XDP_ANSWERS;
  outcomes[0] = 4;
  outcomes[XDP_OUTCOMES] = 3;
  outcomes[XDP_OUTCOMES + passedName] = 2;
  words[COUNTER_XDP_ANSWERS] = 7;
  words[COUNTER_XDP_PASSED_NAME] = 2;
  const interfaces = ["eth0", "eth1"].map((name) => ({ name, refusal: null }));
  const status = { mode: "native", refusal: null, interfaces, outcomes } as const;
  const [first, second] = buildXdpDocument(memory, 3, status)!.interfaces;
  assert.deepEqual([first!.name, first!.answers, first!.passed["name"]], ["eth0", 4, 0]);
  assert.deepEqual([second!.name, second!.answers, second!.passed["name"]], ["eth1", 3, 2]);

  const blocks = [
    { worker: "udp-0", words: counterBlock(memory.shared, 0) },
    { worker: "xdp", words },
  ];
  const plain = counterFamilies(blocks, { perWorker: true });
  const families = splitXdpByInterface(plain, status);
  const answers = families.find(({ name }) => name === "azimuth_xdp_answers_total")!;
  assert.deepEqual(answers.samples, [
    { labels: { worker: "udp-0" }, value: 0 },
    { labels: { worker: "xdp", interface: "eth0" }, value: 4 },
    { labels: { worker: "xdp", interface: "eth1" }, value: 3 },
  ]);
  const sums = (all: typeof families) =>
    all.map(({ samples }) => samples.reduce((sum, { value }) => sum + value, 0));
  assert.deepEqual(sums(families), sums(plain));
  assert.equal(splitXdpByInterface(plain, null), plain);
});
