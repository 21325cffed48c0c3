// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createReaderThreads } from "../../../../../src/app/server/threads/readers.ts";
import {
  CONTROL_BLOCK_SIZE,
  READER_SIZE,
  READER_STATE,
} from "../../../../../src/base/layout/gen/control.ts";
import {
  READER_STATE_ABSENT,
  READER_STATE_SERVING,
} from "../../../../../src/base/layout/gen/enums.ts";
import { createMemory } from "../../../../../src/runtime/dataplane/memory.ts";
import { createLog } from "../../../../../src/runtime/telemetry/log.ts";
import { startSpareThread, threadEntries } from "../../../../../src/runtime/threads/entries.ts";
import { createSupervisedThreads } from "../../../../../src/runtime/threads/supervised-threads.ts";
import { loadConfig } from "../../../../../src/state/config/load.ts";
import { createFolder } from "../../../../support/control.ts";

test("readers start with a spare thread or without, and one that is gone is replaced", async (t) => {
  const { write } = createFolder(t);
  const config = write("azimuth.yaml", 'node: { listen: ["127.0.0.1:0"] }\nzones: {}\n');
  const { node } = loadConfig(config, { defaultCountryFile: "" }).value!;
  const memory = createMemory(16);
  const supervised = createSupervisedThreads(
    createLog({ thread: "test", level: "silent" }),
    () => {},
  );
  t.after(() => supervised.terminate());
  const readers = createReaderThreads(node, memory, { kernel: "ts", pump: "dgram" }, supervised);
  const { udp, stream } = threadEntries();
  const listen = () => [{ host: "127.0.0.1", port: 0, family: 4 as const }];

  const spare = startSpareThread(udp, "udp-0");
  const { addresses } = await readers.start("udp-0", udp, listen, { spare });
  assert.equal(supervised.threads.get("udp-0"), spare);
  assert.ok(addresses[0]!.port > 0);
  const dead = startSpareThread(udp, "udp-1");
  await dead.terminate();
  await readers.start("udp-1", udp, listen, { spare: dead });
  assert.notEqual(supervised.threads.get("udp-1"), dead);
  await readers.start("stream-0", stream, listen);
  assert.deepEqual(
    readers.infos.map(({ name, reader }) => `${name} ${reader}`),
    ["udp-0 0", "udp-1 1", "stream-0 2"],
  );
  const stateOf = (reader: number) =>
    memory.control[(CONTROL_BLOCK_SIZE + reader * READER_SIZE + READER_STATE) >> 2];
  assert.equal(stateOf(1), READER_STATE_SERVING);
  await supervised.stop([]);
  assert.equal(stateOf(1), READER_STATE_ABSENT);
});
