// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { chooseDataPlane } from "../../../../src/app/server/data-plane.ts";
import type { LoadedNative } from "../../../../src/runtime/dataplane/native.ts";
import type { NativeAddon } from "../../../../src/runtime/dataplane/native-addon.ts";

const udp = {
  bufferKiB: 4096,
  pin: false,
  spread: "hash",
  busyPollMicros: 0,
  spinMicros: 0,
} as const;
const there: LoadedNative = { addon: {} as NativeAddon, file: "azimuth.node" };
const absent = { addon: null, reason: "it is of another layout" } as const;
const auto = { kernel: "auto", pump: "auto", udp } as const;

test("the configuration selects the data plane, and auto means native where available", () => {
  const chosen = (kernel: "auto" | "native" | "ts", pump: "auto" | "native" | "dgram") =>
    chooseDataPlane({ kernel, pump, udp }, there, {}).dataPlane;
  assert.deepEqual(chosen("auto", "auto"), { kernel: "native", pump: "native" });
  assert.deepEqual(chosen("ts", "auto"), { kernel: "ts", pump: "native" });
  assert.deepEqual(chosen("native", "dgram"), { kernel: "native", pump: "dgram" });
  assert.deepEqual(chosen("ts", "dgram"), { kernel: "ts", pump: "dgram" });
});

test("D1: without the addon TypeScript serves, and one line says why", () => {
  const { dataPlane, notes } = chooseDataPlane(auto, absent, {});
  assert.deepEqual(dataPlane, { kernel: "ts", pump: "dgram" });
  const text =
    "the C++ addon is not used, only the slower TypeScript code: it is of another layout";
  assert.deepEqual(notes, [{ level: "info", text }]);
  const demanded = chooseDataPlane({ ...auto, kernel: "native" }, absent, {});
  assert.deepEqual(demanded.dataPlane, { kernel: "ts", pump: "dgram" });
  assert.deepEqual(demanded.notes, [{ level: "warn", text }]);
  const refused = chooseDataPlane(auto, { ...absent, isRefused: true }, {});
  assert.deepEqual(refused.notes, [{ level: "warn", text }], "one that is there should serve");
  // Who asks for nothing native is not told what is missing.
  const plain = chooseDataPlane({ kernel: "ts", pump: "dgram", udp }, absent, {});
  assert.deepEqual(plain.notes, [{ level: "info", text: "kernel ts, pump dgram" }]);
});

test("the environment overrides the configuration, and an invalid value is ignored with a warning", () => {
  const env = { AZIMUTH_KERNEL: "ts", AZIMUTH_PUMP: "dgram" };
  assert.deepEqual(chooseDataPlane(auto, there, env).dataPlane, { kernel: "ts", pump: "dgram" });
  const odd = chooseDataPlane(auto, there, { AZIMUTH_KERNEL: "fast", AZIMUTH_PUMP: "" });
  assert.deepEqual(odd.dataPlane, { kernel: "native", pump: "native" });
  assert.deepEqual(odd.notes[0], {
    level: "warn",
    text: "AZIMUTH_KERNEL is ignored: it must be one of auto, native, ts",
  });
});

test("options that node:dgram lacks get a warning, unless they have their defaults", () => {
  const options = { ...udp, pin: true, spinMicros: 50 };
  const { notes } = chooseDataPlane({ ...auto, pump: "dgram", udp: options }, there, {});
  assert.deepEqual(notes.at(-1), {
    level: "warn",
    text: "ignored options of node.udp: pin, spinMicros. They need the C++ addon, with node.pump set to auto or native",
  });
  assert.equal(chooseDataPlane({ ...auto, udp: options }, there, {}).notes.length, 1);
});
