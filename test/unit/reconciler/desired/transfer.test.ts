// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageChannel, receiveMessageOnPort } from "node:worker_threads";
import { type PackedMap, withEntries } from "../../../../src/base/common/packed-map.ts";
import { createControlTransfer } from "../../../../src/reconciler/desired/transfer.ts";
import type {
  TransferOrder,
  TransferReport,
} from "../../../../src/runtime/dataplane/transfer-link.ts";
import { createWantedState } from "../../../../src/runtime/threads/transfer/wanted.ts";
import type { Steering } from "../../../../src/steering/resource/types.ts";
import { until } from "../../../support/daemon.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";

test("a new transfer thread gets the full state, and a running one gets the changes", async (t) => {
  let keys = 0;
  const reports: TransferReport[] = [];
  const basis = { file: "00", version: 0, resets: 0, counter: null, serial: 1 };
  const wanted = () => ({
    remotes: [],
    zones: [],
    keys: [
      { id: `k${keys}`, name: "k.", algorithm: "hmac-sha256" as const, secret: new Uint8Array(1) },
    ],
  });
  const link = createControlTransfer(wanted, {
    onReport: (report) => reports.push(report),
    check: (apex) => (apex === "a." ? Promise.resolve([]) : null),
    basisOf: async (apex) => (apex === "a." ? basis : "none"),
    onNeeded: () => {},
  });
  t.after(() => link.close());
  // Nobody is there yet.
  link.configured();
  link.published();
  const listen = () => {
    const { port1, port2 } = new MessageChannel();
    const got: TransferOrder[] = [];
    port2.on("message", (order) => got.push(order));
    t.after(() => port2.close());
    link.connect(port1);
    return { got, port2 };
  };
  const first = listen();
  await until("it is told", () => first.got.length === 2);
  assert.deepEqual(first.got, [{ kind: "wanted", wanted: wanted() }, { kind: "published" }]);
  keys = 1;
  link.configured();
  await until("it hears", () => first.got.length === 3);
  assert.deepEqual(first.got[2], { kind: "wanted", wanted: wanted() });
  link.forget(["/a.zone"]);
  await until("it forgets", () => first.got.length === 4);
  assert.deepEqual(first.got[3], { kind: "forget", files: ["/a.zone"] });
  const second = listen();
  link.published();
  await until("the new one hears", () => second.got.length === 3);
  second.port2.postMessage({ kind: "zone-edited", apex: "a." });
  await until("control hears", () => reports.length === 1);
  assert.equal(first.got.length, 4);
  for (const [id, apex] of ["a.", "b."].entries()) {
    second.port2.postMessage({ kind: "check", id, apex, text: "/a" });
  }
  await until("it is checked", () => second.got.length === 5);
  assert.deepEqual(second.got.slice(3), [
    { kind: "checked", id: 0, faults: [] },
    { kind: "checked", id: 1, faults: null },
  ]);
  for (const [id, apex] of ["a.", "b."].entries()) {
    second.port2.postMessage({ kind: "basis", id, apex });
  }
  await until("it knows what updates stand on", () => second.got.length === 7);
  assert.deepEqual(second.got.slice(5), [
    { kind: "basis", id: 0, basis },
    { kind: "basis", id: 1, basis: "none" },
  ]);
});

test("a transfer thread is requested when there is work, and receives the pending orders", async (t) => {
  let asked = 0;
  const transfer = { allowTransfer: [], allowUpdate: [], notify: [], primaries: [] };
  const zone = { apex: "a.", file: "a", steered: false, flattened: [] };
  let zones = [{ ...zone, transfer: { ...transfer, steered: "refuse" as const } }];
  const link = createControlTransfer(() => ({ keys: [], remotes: [], zones }), {
    onReport: () => {},
    check: () => null,
    basisOf: async () => "none",
    onNeeded: () => {
      asked += 1;
    },
  });
  t.after(() => link.close());
  link.configured();
  assert.equal(asked, 0);
  link.ask("a.", "flush");
  assert.equal(asked, 1);
  const allowTransfer = [{ prefix: null, key: null }] as never;
  zones = zones.map((one) => ({ ...one, transfer: { ...one.transfer, allowTransfer } }));
  link.configured();
  assert.equal(asked, 2);
  const { port1, port2 } = new MessageChannel();
  const got: string[] = [];
  port2.on("message", ({ kind }) => got.push(kind));
  t.after(() => port2.close());
  link.connect(port1);
  await until("it is told", () => got.length === 3);
  assert.deepEqual(got, ["wanted", "published", "zone"]);
});

test("the transfer thread has all steered names, though it gets only the changed pages", (t) => {
  const random = createPrng(3);
  const drawNames = (count: number) =>
    new Map<string, Steering | undefined>(
      Array.from({ length: count }, () => {
        const policy = ["a", "b", "c", undefined][nextRandom(random) % 4];
        const owner = `n${nextRandom(random) % 9000}.a.`;
        return [owner, policy === undefined ? undefined : [{ policy, types: ["A"] }]];
      }),
    );
  let steeredNames: PackedMap<Steering> = withEntries([], drawNames(9000));
  const lists = { keys: [], remotes: [] };
  const wanted = () => ({ ...lists, zones: [{ apex: "a.", steeredNames }] }) as never;
  const link = createControlTransfer(wanted, {} as never);
  const { port1, port2 } = new MessageChannel();
  t.after(() => link.close());
  const state = createWantedState();
  link.connect(port1);
  state.apply(receiveMessageOnPort(port2)!.message);
  assert.deepEqual(receiveMessageOnPort(port2)!.message, { kind: "published" });

  for (let step = 0; step < 40; step += 1) {
    const isSmall = step % 4 > 0;
    steeredNames = withEntries(steeredNames, drawNames(isSmall ? 1 : 2000));
    link.configured();
    const order = receiveMessageOnPort(port2)!.message;
    state.apply(order);

    assert.deepEqual(state.lookups.zoneOf("a.")!.steeredNames, steeredNames, `step ${step}`);
    const pages = order.names.get("a.").filter((page: unknown) => typeof page !== "number");
    if (isSmall) assert.ok(pages.length <= 2, `${pages.length} pages`);
  }
});
