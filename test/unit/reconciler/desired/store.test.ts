// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import {
  createControlStore,
  delayShortLivedLags,
  delayUntilSaved,
} from "../../../../src/reconciler/desired/store.ts";
import type { StoreCall } from "../../../../src/runtime/dataplane/transfer-link.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { until } from "../../../support/daemon.ts";
import { createStore, put } from "../../state/store/support.ts";

function open(t: TestContext, unserved = []) {
  const file = createStore(t);
  const seen: (string[] | null)[] = [];
  const versions: number[] = [];
  const call = async (call: StoreCall) =>
    call.method === "submit" ? file.writer.apply([call.transaction])[0] : unserved;
  const store = createControlStore({
    stateFolder: file.folder,
    log: createLog({ thread: "control" }),
    services: {
      onStore: (rows) => void seen.push(rows?.map(({ key }) => key) ?? null),
      storeLags: () => [],
    },
    transfer: () => ({ store: call as never }),
    isServing: () => true,
    onProgress: ({ version }) => void versions.push(version),
  });
  t.after(store.close);
  return { file, store, seen, versions };
}

test("one-way-in: services get each changed row once, and null after a copy", (t) => {
  const { file, store, seen, versions } = open(t);
  file.commit([put("a", "1")]);
  file.commit([put("b", "1")]);
  store.poll();
  store.poll();
  file.writer.beginCopy().finish({ version: 1, digest: 0 });
  store.poll();
  assert.deepEqual(seen, [["a", "b"], null]);
  assert.deepEqual(versions, [2, 1]);
});

test("a change that is overtaken by another is prepared again", async (t) => {
  const { file, store } = open(t);
  let tries = 0;
  const done = await store.commit(() => {
    tries += 1;
    if (tries === 1) file.commit([put("a", "other")]);
    return { transaction: { reads: [], writes: [put("a", `try ${tries}`)] } };
  });
  assert.deepEqual(done, { kind: "done", version: 2, counters: [], unserved: [] });
  assert.deepEqual(file.texts(), ["a=try 2"]);
});

test("a lag is reported to the cluster only if it lasts", async () => {
  const sent: string[] = [];
  const send = delayShortLivedLags(({ version, lagging }) => {
    sent.push(`${version} ${lagging.length}`);
  });
  const lagging = [{ scope: "s", since: 1 }];
  send({ version: 1, lagging });
  send({ version: 1, lagging: [] });
  send({ version: 2, lagging });
  send({ version: 3, lagging });
  assert.deepEqual(sent, ["1 0"]);
  await until("it is sent", () => sent.length > 1);
  assert.deepEqual(sent, ["1 0", "3 1"]);
});

test("a repeated change writes nothing, and names the servers that do not serve the first one", async (t) => {
  const late = [{ name: "ns2", reason: "it is still being compiled", isAbsent: false }];
  const { file, store } = open(t, late);
  file.commit([put("a", "1")]);
  const result = await store.commit(() => ({ repeats: { version: 1, scopes: ["s"] } }));
  assert.deepEqual([result.unserved, store.head().version], [late, 1]);
});

test("a report waits until the table is saved, and never follows a later one", async () => {
  const sent: number[] = [];
  const saves: (() => void)[] = [];
  const report = delayUntilSaved(
    ({ version }) => sent.push(version),
    () => new Promise((resolve) => saves.push(resolve)),
    7,
  );
  for (const version of [7, 8, 9, 10]) report({ version, lagging: [] });
  assert.deepEqual(sent, [7]);

  for (const i of [0, 2, 1]) await saves[i]!();
  assert.deepEqual(sent, [7, 8, 10]);
});
