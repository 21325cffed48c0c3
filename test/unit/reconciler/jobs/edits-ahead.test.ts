// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Row, Write } from "../../../../src/state/store/transaction.ts";
import { putRRset, putSerial, zoneScope } from "../../../../src/state/store/zone-rows.ts";
import { until } from "../../../support/daemon.ts";
import {
  APEX,
  createSharedStore,
  setsOf,
  startServer,
} from "../../../support/zones/record-servers.ts";

test("stored-first: an edit for rows that did not reach the disk is never served", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared);
  await server.put("www A 192.0.2.1");
  await server.settled();
  const scope = zoneScope(APEX);
  const change = (line: string): Write[] => [
    putRRset(scope, { ...setsOf(line)[0]!, base: "" }),
    putSerial(scope, 3),
  ];
  const base = shared.reader.head().version;

  const failAfter = (rows: readonly Row[]): void => {
    assert.deepEqual(
      rows.map(({ version }) => version),
      [base + 1, base + 1],
    );
    server.loop.editAhead(rows);
    throw new Error("the disk is full");
  };
  const lost = { base, reads: [], writes: change("www A 192.0.2.2") };
  assert.throws(() => shared.writer.apply([lost], 0, failAfter), /the disk is full/);
  await server.settled();
  assert.deepEqual(server.served(), ["www 300 A 192.0.2.1"]);

  // Another change gets the same version and serial, and is not announced.
  shared.writer.apply([{ base, reads: [], writes: change("www A 192.0.2.3") }]);
  await until("it is served", () => server.serial() === 3);
  assert.deepEqual(server.served(), ["www 300 A 192.0.2.3"]);
});
