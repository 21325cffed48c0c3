// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { installSnapshotFrom } from "../../../../src/cluster/raft/install.ts";
import { digestOf } from "../../../../src/cluster/thread/files.ts";
import { createNotifier } from "../../../../src/cluster/thread/notifier.ts";
import { openStore, type Store, StoreDamaged } from "../../../../src/cluster/thread/store.ts";
import {
  type Command,
  REVISIONS_MAX,
  toSavedCluster,
} from "../../../../src/state/revision/changes.ts";
import { treeText } from "../../../../src/state/revision/revision.ts";
import { createFolder } from "../../../support/control.ts";

/** Makes a revision of these files. */
async function change(store: Store, files: Readonly<Record<string, string>>): Promise<void> {
  const rows = Object.entries(files).map(
    ([path, text]) => [path, digestOf(Buffer.from(text))] as const,
  );
  const tree = treeText(new Map(rows));
  const base = store.state.revisions.at(-1)?.number ?? 0;
  let index = store.state.index;
  const apply = (command: Command) => {
    index += 1;
    return store.apply(index, command);
  };
  for (const text of [...Object.values(files), tree]) {
    const data = Buffer.from(text);
    await apply({ kind: "part", digest: digestOf(data), at: 0, size: data.length, data });
  }
  const who = { author: "", reason: "", request: `${base}`, atMs: 0 };
  const outcome = await apply({ kind: "change", base, tree: digestOf(Buffer.from(tree)), ...who });
  assert.equal(outcome?.kind, "accepted");
}

test("K2: a revision becomes files, and those that did not change are not touched", async (t) => {
  const { folder } = createFolder(t);
  const store = await openStore(folder);
  const at = (path: string) => join(folder, "cluster/config", path);
  await change(store, { "azimuth.yaml": "1", "zones/a": "a", "zones/b": "b" });
  assert.equal(await store.show(), true);
  assert.equal(await store.show(), false);
  const before = statSync(at("zones/a"), { bigint: true });
  await change(store, { "azimuth.yaml": "2", "zones/a": "a" });
  await store.show();
  assert.deepEqual(readdirSync(at("zones")).sort(), ["a", "b"], "K3");
  assert.equal(store.tidy(), true);
  assert.equal(store.tidy(), false);
  assert.deepEqual(readdirSync(at("zones")), ["a"]);
  assert.equal(readFileSync(at("azimuth.yaml"), "utf8"), "2");
  assert.equal(statSync(at("zones/a"), { bigint: true }).ctimeNs, before.ctimeNs);

  const again = await openStore(folder);
  assert.deepEqual(again.state, store.state);
  assert.equal(await again.show(), false);
  // Somebody has thrown it away.
  rmSync(join(folder, "cluster/loaded"));
  rmSync(at("."), { recursive: true });
  assert.equal(await again.show(), true);
  assert.equal(readFileSync(at("zones/a"), "utf8"), "a");
});

test("a server that has lost the list of revisions keeps the files that it serves", async (t) => {
  const { folder } = createFolder(t);
  const store = await openStore(folder);
  await change(store, { "azimuth.yaml": "1" });
  await store.show();
  rmSync(join(folder, "cluster/revisions"));
  assert.equal(await (await openStore(folder)).show(), false);
  assert.equal(readFileSync(join(folder, "cluster/config/azimuth.yaml"), "utf8"), "1");
});

test("files of revisions that are no longer kept are removed", async (t) => {
  const { folder } = createFolder(t);
  const store = await openStore(folder);
  for (let i = 0; i <= REVISIONS_MAX + 2; i += 1) {
    await change(store, { "azimuth.yaml": `${i}`, "zones/a": "the same" });
  }
  assert.equal(store.state.revisions.length, REVISIONS_MAX);
  assert.equal(store.has(digestOf(Buffer.from("2"))), false);
  assert.equal(store.has(digestOf(Buffer.from("3"))), true);
  assert.equal(readdirSync(join(folder, "cluster/files")).length, 2 * REVISIONS_MAX + 1);
});

test("the error for a damaged list, or a list without its files, names the folder", async (t) => {
  const { folder } = createFolder(t);
  await change(await openStore(folder), { "azimuth.yaml": "1" });
  const list = join(folder, "cluster/revisions");
  const whole = readFileSync(list);
  writeFileSync(list, Buffer.concat([Buffer.from([7]), whole]));
  const expected = (error: Error): boolean =>
    error instanceof StoreDamaged && error.message.includes(join(folder, "cluster"));
  await assert.rejects(openStore(folder), expected);
  writeFileSync(list, whole);
  await openStore(folder);
  rmSync(join(folder, "cluster/files"), { recursive: true });
  await assert.rejects(openStore(folder), expected);
});

test("a file that was cut short is neither read nor copied, and can be sent again", async (t) => {
  const { folder, write } = createFolder(t);
  const store = await openStore(folder);
  for (const text of ["first", "second"]) await change(store, { "azimuth.yaml": text });
  const digest = digestOf(Buffer.from("first"));
  write(`cluster/files/${digest}`, "fir");
  await assert.rejects(store.read(digest), /is damaged/);

  const other = await openStore(join(folder, "other"));
  const ask = async (question: unknown) => {
    const { digest: wanted } = question as { digest?: string };
    return wanted === undefined ? toSavedCluster(store.state) : store.piece(wanted, 0, 1000);
  };
  await assert.rejects(installSnapshotFrom(ask, other), /damaged in transfer/);
  assert.deepEqual(other.state.revisions, []);

  await change(store, { "azimuth.yaml": "first" });
  await installSnapshotFrom(ask, other);
  assert.equal(String(await other.read(digest)), "first");
});

test("a path can be a file in one revision and a folder in the next, and a file again", async (t) => {
  const { folder } = createFolder(t);
  const store = await openStore(folder);
  for (const path of ["zones/a", "zones/a/b/db", "other", "zones/a"]) {
    await change(store, { "azimuth.yaml": path, [path]: "a zone" });
    await store.show();
    store.tidy();
    assert.equal(readFileSync(join(folder, "cluster/config", path), "utf8"), "a zone");
  }
});

test("K2: a revision that cannot be written leaves the previous one whole", async (t) => {
  const { folder } = createFolder(t);
  const store = await openStore(folder);
  const zone = () => readFileSync(join(folder, "cluster/config/a"), "utf8");
  await change(store, { "azimuth.yaml": "1", a: "first" });
  await store.show();
  await change(store, { "azimuth.yaml": "2", a: "second" });
  rmSync(join(folder, "cluster/files", digestOf(Buffer.from("2"))));
  await assert.rejects(store.show());
  assert.deepEqual([store.shown(), zone()], [1, "first"]);

  // A crash between two renames, and then a revision with the file as the list has it.
  writeFileSync(join(folder, "cluster/config/a"), "second");
  writeFileSync(join(folder, "cluster/incomplete"), "");
  await change(store, { "azimuth.yaml": "3", a: "first" });
  await store.show();
  assert.deepEqual([store.shown(), zone()], [3, "first"]);
});

test("a start in the middle of a catch-up announces the revision that is served", async (t) => {
  const { folder } = createFolder(t);
  const store = await openStore(folder);
  await change(store, { "azimuth.yaml": "1" });
  await store.show();
  await change(store, { "azimuth.yaml": "2" });
  const numbers: number[] = [];
  const notifier = createNotifier(
    store,
    (one) => one.kind === "revision" && numbers.push(one.revision),
  );
  await notifier.begin(true);
  await notifier.after(null, false);
  await change(store, { "azimuth.yaml": "3" });
  await notifier.after(null, true);
  assert.deepEqual(numbers, [1, 3]);
});
