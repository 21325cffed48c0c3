// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLog } from "../../../../src/telemetry/log.ts";
import { createListening } from "../../../../workers/control/listening.ts";

test("a report replaces the addresses, and keeps what this thread is missing", () => {
  const log = createLog({ thread: "test", level: "silent" });
  const { lists, update, noteMissing } = createListening({ listen: ["a"], missing: ["no b"] }, log);
  const { listen, missing } = lists;
  const onOpen = noteMissing("no API");
  update({ listen: ["a", "b"], missing: [] });
  assert.deepEqual([listen, missing], [["a", "b"], ["no API"]]);
  onOpen();
  update({ listen: ["a"], missing: ["no b"] });
  assert.deepEqual(missing, ["no b"]);
});
