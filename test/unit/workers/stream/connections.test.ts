// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { Socket } from "node:net";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { TRANSPORT_TCP } from "../../../../src/base/layout/gen/enums.ts";
import {
  createAdmission,
  createAdmissionTables,
} from "../../../../src/runtime/dataplane/stream/admission.ts";
import { createSendQueues } from "../../../../src/runtime/dataplane/stream/send-queue.ts";
import { createConnections } from "../../../../workers/stream/connections.ts";

const limits = {
  connectionsMax: 10,
  connectionsPerClientMax: 10,
  connectionsPerPrefixMax: 10,
  prefixV4: 24,
  prefixV6: 48,
  idleMs: 10_000,
  totalMs: 600_000,
  queuedOctetsMax: 65_536,
  inFlightMax: 8,
};

test("while another process takes over, a connection ends a second after its last query", async () => {
  let now = 0;
  const connections = createConnections({
    limits,
    count: () => {},
    now: () => now,
    admission: createAdmission(limits, { ...createAdmissionTables(10, 1), thread: 0 }),
    sendQueues: createSendQueues(),
    pump: null,
    onTransferReset: () => {},
  });
  const sockets = [new Socket(), new Socket()];
  const [first] = sockets.map((socket) => connections.open(socket, TRANSPORT_TCP));
  assert.equal(connections.idleMs(), 10_000);
  const drained = connections.drain(60_000);
  assert.equal(connections.idleMs(), 1000);
  now = 900;
  connections.touch(first!);
  now = 1200;
  while (!sockets[1]!.destroyed) await pause(10);
  assert.equal(sockets[0]!.destroyed, false);
  now = 1900;
  await drained;
  assert.equal(connections.size, 0);
  await connections.close(0);
});
