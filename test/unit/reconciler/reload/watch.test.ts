// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import fs, {
  appendFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  watch,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { readFileStamp } from "../../../../src/base/system/file-stamp.ts";
import { createWatcher } from "../../../../src/reconciler/reload/watch.ts";
import { AWAITED } from "../../../../src/reconciler/reload/watch-state.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";

function watching(t: TestContext, active = true) {
  const seen: string[] = [];
  const watcher = createWatcher((files) => seen.push(...files), active);
  t.after(() => watcher.close());
  return { seen, watcher };
}

const unread = (file: string) => ({ file, stamp: "" });

test("a change, a removal and a new file in a folder are noticed automatically", async (t) => {
  const { folder, write } = createFolder(t);
  const file = write("a", "1");
  const { seen, watcher } = watching(t);
  watcher.setFiles([unread(file)], [folder]);
  write("a", "22");
  await until("the file", () => seen.includes(file));
  write("new", "");
  await until("the folder", () => seen.includes(folder));
  seen.length = 0;
  rmSync(file);
  await until("the removal", () => seen.includes(file));
});

test("W8: a folder is reported with its added and removed members, but without them on request", async (t) => {
  const { folder, write } = createFolder(t);
  const reports: (string[] | null)[] = [];
  const watcher = createWatcher((_, members) => reports.push(members && [...members].sort()));
  t.after(() => watcher.close());
  watcher.setFiles([], [folder]);
  // The folder has changed since it was listed.
  watcher.recheck([folder], 0);
  const [from, to] = [join(folder, "plain.example.zone"), join(folder, "other.example.zone")];
  renameSync(from, to);
  await until("what happened before the watch is reported", () => reports.length === 1);
  renameSync(to, from);
  await until("it is reported", () => reports.length === 2);
  write("new", "");
  watcher.check();
  assert.deepEqual(reports, [null, [to, from], null]);
});

test("W8: any member of a removed and recreated folder may be new", async (t) => {
  const { write } = createFolder(t);
  const folder = dirname(write("zones/a", ""));
  const reports: unknown[] = [];
  const watcher = createWatcher((_, members) => reports.push(members));
  t.after(() => watcher.close());
  watcher.setFiles([], [folder]);
  renameSync(join(folder, "a"), join(folder, "b"));
  await until("the first report", () => reports.length === 1);
  rmSync(folder, { recursive: true });
  write("zones/c", "");
  await until("the second", () => reports.length === 2);
  assert.equal(reports[1], null);
});

test("a file that changed between its reading and its watching counts as changed", async (t) => {
  const { write } = createFolder(t);
  const file = write("a", "1");
  const stamp = readFileStamp(file);
  write("a", "22");
  const { seen, watcher } = watching(t);
  watcher.setFiles([{ file, stamp }], []);
  await until("it is noticed", () => seen.includes(file));
  assert.deepEqual(seen, [file]);
});

test("W7: a file that a job will read gets its stamp from the job, and is compared on request", async (t) => {
  const { write } = createFolder(t);
  const [file, edited] = [write("a", "1\n"), write("b", "1\n")];
  const { seen, watcher } = watching(t, false);
  const awaited = [file, edited].map((one) => ({ file: one, stamp: AWAITED }));
  watcher.setFiles(awaited, []);
  const read = [file, edited].map((one) => ({
    file: one,
    stamp: readFileStamp(one),
    endsLine: true,
  }));
  watcher.check();
  assert.deepEqual(seen, []);
  write("b", "22\n");
  watcher.check();
  assert.deepEqual(seen, [edited], "a repair does not wait for the job");
  watcher.addFiles(read);
  write("a", "22\n");
  watcher.check();
  assert.deepEqual(seen, [edited, file]);

  const late = join(dirname(file), "late");
  const active = watching(t);
  active.watcher.setFiles([...awaited, { file: late, stamp: AWAITED }], []);
  write("late", "1\n");
  active.watcher.addFiles([{ file: late, stamp: "" }]);
  await until("a file is news that the job has not found", () => active.seen.includes(late));
  write("a", "333\n");
  await until("it counts as changed before it was read", () => active.seen.includes(file));
});

test("an inactive watcher checks files only on request", (t) => {
  const { folder, write } = createFolder(t);
  const file = write("a", "1");
  const { seen, watcher } = watching(t, false);
  watcher.setFiles([unread(file), unread(join(folder, "not-there"))], []);
  watcher.check();
  assert.deepEqual(seen, []);
  write("a", "22");
  write("not-there", "");
  watcher.check();
  assert.deepEqual(seen.toSorted(), [file, join(folder, "not-there")].toSorted());
  watcher.setFiles([], []);
  write("a", "333");
  seen.length = 0;
  watcher.check();
  assert.deepEqual(seen, []);
});

test("a folder with constant writes is still checked", async (t) => {
  const { write } = createFolder(t);
  const file = write("a", "1");
  const { seen, watcher } = watching(t);
  watcher.setFiles([unread(file)], []);
  write("a", "22");
  const noise = setInterval(() => write("noise", ""), 1);
  t.after(() => clearInterval(noise));
  await until("the file", () => seen.includes(file));
});

test("W2: a file that is written in place is reported once, when its writer has paused", async (t) => {
  const { write } = createFolder(t);
  const file = write("a", "1\n");
  const sizes: number[] = [];
  const watcher = createWatcher((files: readonly string[]) => {
    if (files.includes(file)) sizes.push(statSync(file).size);
  });
  t.after(() => watcher.close());
  watcher.setFiles([unread(file)], []);
  for (let i = 0; i < 12; i += 1) {
    appendFileSync(file, "line\n");
    await pause(60);
  }
  await until("it is noticed", () => sizes.length > 0);
  assert.deepEqual(sizes, [statSync(file).size]);
});

test("W1: a rename is reported though a neighbour is written in place", async (t) => {
  const { folder, write } = createFolder(t);
  const [renamed, growing] = [write("a", "1\n"), write("b", "1\n")];
  const { seen, watcher } = watching(t);
  watcher.setFiles([unread(renamed), unread(growing)], []);
  const writer = setInterval(() => appendFileSync(growing, "line\n"), 20);
  t.after(() => clearInterval(writer));
  await pause(50);
  renameSync(write("new/a", "2\n"), join(folder, "a"));
  await until("the rename", () => seen.includes(renamed));
  assert.deepEqual(seen, [renamed]);
});

test("W5: a known file that is replaced by rename is reported alone, and later ones together", async (t) => {
  const { write } = createFolder(t);
  const names = ["a", "b", "c", "d"];
  const files = names.map((name) => write(name, "1\n"));
  const unknown = write("e", "1\n");
  const calls: string[][] = [];
  const watcher = createWatcher((list) => calls.push([...list]));
  t.after(() => watcher.close());
  const reads = files.map((file) => ({ file, stamp: readFileStamp(file) }));
  watcher.setFiles([...reads, unread(unknown)], []);
  const fresh = [...names, "e"].map((name) => write(`new/${name}`, "2\n"));
  // All events are there before the first one is heard.
  for (const [i, file] of [...files, unknown].entries()) renameSync(fresh[i]!, file);
  await until("all are reported", () => calls.flat().length >= 5);
  assert.deepEqual(calls[0], [files[0]]);
  assert.deepEqual(calls.flat().toSorted(), [...files, unknown].toSorted());
  assert.ok(calls.length < 5, `${calls.length} calls`);
  assert.ok(!calls.some((list) => list.length === 1 && list[0] === unknown));
});

test("W3: a file with a truncated last line is held until complete; W4: unless a check is requested", async (t) => {
  const { write } = createFolder(t);
  const file = write("a", "1\n2\n");
  const { seen, watcher } = watching(t);
  watcher.setFiles([unread(file)], []);
  write("a", "1\n2\n3");
  await pause(900);
  assert.equal(seen.length, 0);
  appendFileSync(file, "3\n");
  await until("the whole", () => seen.includes(file));
  seen.length = 0;
  write("a", "1");
  watcher.check();
  assert.deepEqual(seen, [file]);
});

test("W3: a file that was begun anew in place is held, also once it has passed its old size", async (t) => {
  const { write } = createFolder(t);
  const [file, neighbour] = [write("a", "1\n2\n"), write("b", "")];
  const { seen, watcher } = watching(t);
  watcher.setFiles([unread(file), unread(neighbour)], []);
  // The neighbour is written later, so its report shows that the usual wait has passed.
  const awaitNeighbour = async () => {
    appendFileSync(neighbour, "1\n");
    await until("the neighbour", () => seen.includes(neighbour));
    assert.deepEqual(seen.splice(0), [neighbour]);
  };
  write("a", "1\n");
  await awaitNeighbour();
  appendFileSync(file, "2\n3\n");
  await awaitNeighbour();
  await until("it has rested", () => seen.includes(file));
});

for (const isBack of [false, true]) {
  test(`a ${isBack ? "returning" : "new"} member of a folder is not reported while it is written`, async (t) => {
    const { folder, write } = createFolder(t);
    write("zones/a", "1\n");
    const place = join(folder, "zones");
    const sizes: number[] = [];
    const watcher = createWatcher((): void => void sizes.push(statSync(join(place, "b")).size));
    t.after(() => watcher.close());
    watcher.setFiles(isBack ? [unread(join(place, "b"))] : [], [place]);
    const member = write("zones/b", "1\n");
    for (let i = 0; i < 12; i += 1) {
      appendFileSync(member, "line\n");
      await pause(60);
    }
    await until("it is noticed", () => sizes.length > 0);
    assert.equal(sizes[0], statSync(member).size);
  });
}

/** Calls `act`, and gives how often a file was looked at meanwhile. */
async function looks(t: TestContext, act: () => Promise<void> | void): Promise<number> {
  const spy = t.mock.method(fs, "statSync");
  syncBuiltinESMExports();
  try {
    await act();
    return spy.mock.callCount();
  } finally {
    spy.mock.restore();
    syncBuiltinESMExports();
  }
}

test("W6: only the changed file among many is checked", async (t) => {
  const { folder, write } = createFolder(t);
  const files = Array.from({ length: 500 }, (_, i) => write(`f${i}`, "1\n"));
  const { seen, watcher } = watching(t);
  watcher.setFiles(
    files.map((file) => ({ file, stamp: readFileStamp(file) })),
    [],
  );
  const count = await looks(t, async () => {
    write("new", "2\n");
    renameSync(join(folder, "new"), files[7]!);
    await until("it is reported", () => seen.includes(files[7]!));
    await pause(30);
  });
  assert.deepEqual(seen, [files[7]]);
  assert.ok(count < 50, `${count} looks`);
});

test("W6: a temporary file that is renamed before the check does not cause a check of all files", async (t) => {
  const { folder, write } = createFolder(t);
  const files = Array.from({ length: 500 }, (_, i) => write(`f${i}`, "1\n"));
  const aside = write("new", "2\n");
  const { seen, watcher } = watching(t);
  watcher.setFiles(files.map(unread), []);
  // Each listener gets an event in the same turn, and the watcher gets it first.
  const writer = watch(folder, () => {
    writer.close();
    renameSync(aside, files[7]!);
  });
  const count = await looks(t, async () => {
    appendFileSync(aside, "3\n");
    await until("it is reported", () => seen.includes(files[7]!));
  });
  assert.ok(count < 50, `${count} looks`);
});

test("W11: writing the timers of a received zone does not cause a check of all files", async (t) => {
  const { folder, write } = createFolder(t);
  const files = Array.from({ length: 500 }, (_, i) => write(`f${i}`, "1\n"));
  const seen: string[] = [];
  const isOwn = (path: string): boolean => path.startsWith(folder);
  const watcher = createWatcher((changed) => seen.push(...changed), true, isOwn);
  t.after(() => watcher.close());
  watcher.setFiles(files.map(unread), []);
  const count = await looks(t, async () => {
    renameSync(write("new", "{}\n"), join(folder, "f7.json"));
    rmSync(files[7]!);
    await until("it is reported", () => seen.includes(files[7]!));
  });
  assert.ok(count < 50, `${count} looks`);
});

test("W11: after a zone is received, a growing log still causes no new check of all files", async (t) => {
  const { folder, write } = createFolder(t);
  const files = Array.from({ length: 500 }, (_, i) => write(`zones/f${i}`, "1\n"));
  const [config, log] = [write("azimuth.yaml", ""), write("log", "")];
  const seen: string[] = [];
  const isOwn = (path: string): boolean => path.startsWith(join(folder, "zones"));
  const watcher = createWatcher((changed) => seen.push(...changed), true, isOwn);
  t.after(() => watcher.close());
  watcher.setFiles([config, ...files].map(unread), []);
  await until("the log has caused a look at all", async () => {
    appendFileSync(log, "line\n");
    return (await looks(t, () => pause(550))) >= 500;
  });
  const count = await looks(t, async () => {
    watcher.addFiles([unread(write("zones/new", "1\n"))]);
    for (const file of files.slice(0, 2)) {
      appendFileSync(log, "line\n");
      rmSync(file);
      await until("it is reported", () => seen.includes(file));
    }
  });
  assert.ok(count < 50, `${count} looks`);
});

test("W6: a growing log beside the files causes only one check of all files", async (t) => {
  const { folder, write } = createFolder(t);
  const files = Array.from({ length: 500 }, (_, i) => write(`f${i}`, "1\n"));
  const log = write("log", "begun\n");
  const { seen, watcher } = watching(t);
  watcher.setFiles(
    files.map((file) => ({ file, stamp: readFileStamp(file) })),
    [],
  );
  const first = await looks(t, async () => {
    appendFileSync(log, "line\n");
    await pause(700);
  });
  const later = await looks(t, async () => {
    for (let i = 0; i < 5; i += 1) {
      appendFileSync(log, "line\n");
      await pause(150);
    }
    await pause(550);
  });
  assert.ok(first >= 500 && later < 50, `${first} looks, then ${later}`);
  const target = join(folder, "target");
  writeFileSync(target, "1\n");
  const link = join(folder, "link");
  symlinkSync(target, link);
  watcher.addFiles([{ file: link, stamp: readFileStamp(link) }]);
  for (const text of ["22\n", "333\n"]) {
    seen.length = 0;
    appendFileSync(target, text);
    await until("what stands behind a link is seen each time", () => seen.includes(link));
  }
});

/** Resolves when an edit of `file` was found without a look at 500 others, and so by its event. */
function untilSeenByEvent(t: TestContext, seen: string[], file: string): Promise<boolean> {
  return until("an edit is seen by its event", async () => {
    seen.length = 0;
    const count = await looks(t, async () => {
      appendFileSync(file, "more\n");
      await until("it is reported", () => seen.includes(file));
    });
    return count < 50;
  });
}

test("W6: an ignored file is watched as soon as a zone uses it", async (t) => {
  const { write } = createFolder(t);
  const files = Array.from({ length: 500 }, (_, i) => write(`f${i}`, "1\n"));
  const file = write("later", "1\n");
  const { seen, watcher } = watching(t);
  watcher.setFiles(files.map(unread), []);
  await until("it has caused a look at all", async () => {
    appendFileSync(file, "2\n");
    return (await looks(t, () => pause(700))) >= 500;
  });
  watcher.addFiles([{ file, stamp: AWAITED }]);
  watcher.addFiles([{ file, stamp: readFileStamp(file), endsLine: true }]);
  await untilSeenByEvent(t, seen, file);
});

test("a folder that is removed and made again is watched again", async (t) => {
  const { write } = createFolder(t);
  const files = Array.from({ length: 500 }, (_, i) => write(`others/f${i}`, "1\n"));
  const file = write("zones/a", "1\n");
  const { seen, watcher } = watching(t);
  watcher.setFiles([...files, file].map(unread), []);
  rmSync(dirname(file), { recursive: true });
  await until("the removal is reported", () => seen.includes(file));
  write("zones/a", "2\n");
  watcher.addFiles([unread(file)]);
  await untilSeenByEvent(t, seen, file);
});

test("only newly added files are checked, not those already watched", async (t) => {
  const { write } = createFolder(t);
  const files = Array.from({ length: 500 }, (_, i) => write(`f${i}`, "1\n"));
  const { seen, watcher } = watching(t, false);
  watcher.setFiles(files.map(unread), []);
  const more = write("more", "1\n");
  const count = await looks(t, () => watcher.addFiles([unread(more)]));
  assert.equal(count, 1);
  write("more", "22\n");
  watcher.check();
  assert.deepEqual(seen, [more]);
});

test("a check finds an edit that keeps size and modification time", (t) => {
  const { write } = createFolder(t);
  const file = write("same.zone", "a A 192.0.2.1\n");
  const changed: string[] = [];
  const watcher = createWatcher((files) => changed.push(...files), false);
  t.after(() => watcher.close());
  watcher.setFiles([{ file, stamp: "" }], []);
  const { atime, mtime } = statSync(file);
  utimesSync(file, atime, mtime);
  watcher.check();
  changed.length = 0;
  write("same.zone", "a A 192.0.2.2\n");
  utimesSync(file, atime, mtime);
  watcher.check();
  assert.deepEqual(changed, [file]);
});
