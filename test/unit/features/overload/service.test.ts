// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { OVERLOAD_HEAD_HAS_PRIORITY } from "../../../../src/base/layout/gen/overload.ts";
import { createOverloadService } from "../../../../src/features/overload/service.ts";
import type { Host } from "../../../../src/reconciler/service-host/service.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import type { LastGood } from "../../../../src/runtime/threads/messages.ts";
import { overloadFields } from "../../../../src/state/config/node/schema-overload.ts";
import { createFolder } from "../../../support/control.ts";
import { exposition } from "../../../support/families.ts";
import { putQueries } from "../../../support/kernel/samples.ts";

const nodeWith = (options: object) => ({
  overload: overloadFields.parse({ learnSecs: 4, forgetSecs: 20, ...options }),
});

function start(stateFolder: string, pump = "native", node: object = nodeWith({})) {
  const memory = createMemory(1);
  const lines: string[] = [];
  const note = (_: object, text: string) => lines.push(text);
  let now = 0;
  const service = createOverloadService({
    data: { node, readers: [{ name: "udp-0", reader: 0 }], xdpReader: null, dataPlane: { pump } },
    memory,
    stateFolder,
    log: { info: note, warn: note, error: note },
    now: () => now,
    timeText: (instant: number) => `at ${instant}`,
  } as unknown as Host);
  return {
    service,
    memory,
    lines,
    status: () => service.statusPart!().overload!,
    metrics: () => exposition(service.metrics!()),
    pass(secs: number, client: string, dropped = 0) {
      for (let i = 0; i < secs; i += 1) {
        putQueries(memory, 0, client, { answered: 100, dropped });
        now += 1000;
        service.tick!();
      }
    },
  };
}

test("an overload neither adds to nor empties the list, which survives a restart", async (t) => {
  const { folder } = createFolder(t);
  const { service, lines, status, metrics, pass } = start(folder);
  pass(4, "192.0.2.1");
  assert.deepEqual(status(), { refusal: null, regularNetworks: 1, last: null });
  pass(60, "203.0.113.1", 200);
  assert.deepEqual(status().last, {
    since: "at 5000",
    until: null,
    dropped: 12_000,
    zones: [{ name: "other", queriesPerSecond: 300 }],
    networks: [{ name: "203.0.113.0/24", queriesPerSecond: 300 }],
  });
  assert.match(metrics(), /^azimuth_overload 1$/m);
  assert.match(metrics(), /^azimuth_overload_network_\w+\{network="203.0.113.0\/24"\} 300$/m);
  pass(10, "203.0.113.1");
  assert.deepEqual([status().regularNetworks, status().last?.until], [1, "at 64000"]);
  assert.doesNotMatch(metrics(), /network="|^azimuth_overload 1/m);
  assert.deepEqual(lines, [
    "overload: more queries arrive than can be answered",
    "the overload has ended",
  ]);
  await service.close!();
  assert.equal(start(folder).status().regularNetworks, 1);
});

test("a reload adds networks and turns priority off", (t) => {
  const { service, memory, status } = start(createFolder(t).folder);
  const reload = (options: object): number => {
    service.configured!({ node: nodeWith(options) } as LastGood, null as never);
    return memory.overload[OVERLOAD_HEAD_HAS_PRIORITY >> 2]!;
  };
  assert.equal(reload({ regular: ["192.0.2.0/23", "192.0.2.9", "2001:db8::1"] }), 1);
  assert.equal(status().regularNetworks, 3);
  assert.equal(reload({ priority: false }), 0);
  assert.equal(status().refusal, "node.overload.priority is false");
});

test("without the native pump priority is not in force", (t) => {
  const { status } = start(createFolder(t).folder, "dgram");
  assert.equal(status().refusal, "it needs the native pump");
});

test("a list that cannot be saved stays in force", async (t) => {
  const { service, lines, status, pass } = start(join(createFolder(t).folder, "missing"));
  pass(4, "192.0.2.1");
  await service.close!();
  assert.deepEqual([status().regularNetworks, lines], [1, ["regulars.json could not be saved"]]);
});
