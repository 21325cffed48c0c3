// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageChannel } from "node:worker_threads";
import { transferableSymbol, valueSymbol } from "piscina";
import type { ZoneResult } from "../../../src/reconciler/compile/zone.ts";
import { map, zones } from "../../../workers/compiler.ts";
import { createFolder, desiredState } from "../../support/control.ts";

/** What the pool would move, and what it would hand over. */
function unwrap(moved: unknown): { value: unknown; buffers: readonly ArrayBuffer[] } {
  const carrier = moved as Record<symbol, unknown>;
  return {
    value: carrier[valueSymbol],
    buffers: carrier[transferableSymbol] as readonly ArrayBuffer[],
  };
}

test("a batch of zones returns results in order, without holding earlier ones for a slow zone", async (t) => {
  const { folder, write } = createFolder(t);
  const jobs = desiredState(folder).zones.map((zone) => ({ ...zone, known: null }));
  const slow = { ...jobs[0]!, file: write("slow", "$GENERATE 1-2 h$ A 192.0.2.$\n") };
  const { port1, port2 } = new MessageChannel();
  const said: (readonly ZoneResult[])[] = [];
  port1.on("message", (message) => said.push(message));
  const ended = new Promise((resolve) => port1.once("close", resolve));
  const missing = { ...jobs[0]!, file: "/nowhere" };
  zones({ jobs: [...jobs, slow, missing], port: port2, link: null });
  await ended;
  assert.deepEqual(
    said.map((list) => list.map((one) => one.built !== null)),
    [[], [true, true], [false, false]],
  );
});

test("a map is moved with its segment; a broken one moves nothing", (t) => {
  const { folder, write } = createFolder(t);
  const { maps, pops } = desiredState(folder);
  assert.equal(unwrap(map({ map: maps[0]!, pops })).buffers.length, 1);
  write("country.mmdb", "this is no database");
  assert.equal(unwrap(map({ map: maps[0]!, pops })).buffers.length, 0);
});
