// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  createVoucherKeeper,
  digestAccessSettings,
  isSavedTableBehind,
  markSavedTableBehind,
  readVoucher,
  VOUCHER_NAME,
} from "../../../../src/reconciler/reload/table-voucher.ts";
import { createSite } from "../../../support/daemon.ts";

test("from a changed list until a table with it is saved, the folder vouches for none", (t) => {
  const { folder } = createSite(t, {});
  const configuration = { state: { zones: [], remotes: [] }, digest: "" };
  const keeper = createVoucherKeeper(folder, () => true, console);

  assert.equal(keeper.configured(configuration, 0), true);
  keeper.take()();
  assert.equal(readVoucher(folder), digestAccessSettings(configuration));
  assert.equal(keeper.configured(configuration, 0), false);

  // The API changes a list while an older table is being saved.
  keeper.configured(configuration, 1);
  const finishOlderSave = keeper.take();
  keeper.configured(configuration, 2);
  finishOlderSave();
  assert.equal(readVoucher(folder), "");

  keeper.take()();
  assert.equal(readVoucher(folder), digestAccessSettings(configuration));
});

test("a change is acknowledged when it is saved, or when the saved table is marked as behind", async (t) => {
  const { folder } = createSite(t, {});
  const configuration = { state: { zones: [], remotes: [] }, digest: "" };
  const keeper = createVoucherKeeper(folder, () => true, console);
  const saver = {
    works: true,
    flushes: 0,
    soon() {},
    flush: async () => ++saver.flushes && saver.works,
  };
  keeper.configured(configuration, 0);
  keeper.take()();
  await keeper.awaitSaved(saver);
  assert.equal(isSavedTableBehind(folder), false);

  // A slow save lacks the change, and a changed list does not lift the mark.
  const finishSlowSave = keeper.take();
  saver.works = false;
  await keeper.awaitSaved(saver);
  finishSlowSave();
  keeper.configured(configuration, 1);
  assert.equal(isSavedTableBehind(folder), true);

  // Further changes do not wait, until a save begins that will lift it.
  await keeper.awaitSaved(saver);
  assert.equal(saver.flushes, 2);
  const finishSave = keeper.take();
  saver.works = true;
  await keeper.awaitSaved(saver);
  assert.equal(saver.flushes, 3);
  finishSave();
  assert.equal(readVoucher(folder), digestAccessSettings(configuration));
});

test("after a start the mark stays until the table has caught up", (t) => {
  const { folder } = createSite(t, {});
  markSavedTableBehind(folder);
  const keeper = createVoucherKeeper(folder, () => true, console);
  keeper.configured({ state: { zones: [], remotes: [] }, digest: "" }, 0);
  keeper.take()();
  assert.equal(isSavedTableBehind(folder), true);

  keeper.caughtUp();
  keeper.take()();
  assert.equal(isSavedTableBehind(folder), false);
});

test("a bound voucher outlasts the process, and not the boot", {
  skip: process.platform !== "linux",
}, (t) => {
  const { folder, path, write } = createSite(t, {});
  const configuration = { state: { zones: [], remotes: [] }, digest: "" };
  const digest = digestAccessSettings(configuration);
  const keeper = createVoucherKeeper(folder, () => true, console);
  const isBehindAfterBoot = (): boolean => {
    const text = readFileSync(path(VOUCHER_NAME), "latin1");
    write(VOUCHER_NAME, text.replace(/-.{12}$/, "-other-boot-1"));
    const isBehind = isSavedTableBehind(folder);
    assert.equal(readVoucher(folder), isBehind ? "" : digest);
    write(VOUCHER_NAME, text);
    return isBehind;
  };
  write("table.azimuth", "table");

  // Without a voucher, nothing could show the loss of an increment.
  keeper.bind();
  assert.equal(keeper.isBound(), false);
  keeper.configured(configuration, 0);
  keeper.take()();
  keeper.bind();
  assert.deepEqual(
    [keeper.isBound(), readVoucher(folder), isBehindAfterBoot()],
    [true, digest, true],
  );

  const next = createVoucherKeeper(folder, () => true, console);
  next.release();
  assert.deepEqual([keeper.isBound(), isBehindAfterBoot()], [false, false]);

  // A changed list must not remove the file, while increments may be missing on the disk.
  keeper.bind();
  keeper.configured(configuration, 1);
  assert.deepEqual([keeper.isBound(), isSavedTableBehind(folder)], [false, true]);
  keeper.take()();
  assert.equal(isBehindAfterBoot(), false);
});
