// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { LogDamaged, type LogWrite, openLogFile } from "../../../../src/cluster/raft/log-file.ts";
import type { Entry } from "../../../../src/state/raft/types.ts";

function newFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-log-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

const entry = (index: number, term = 1): Entry => {
  return { index, term, kind: "data", data: new Uint8Array([index, 0, 0, 0, 0]) };
};
const put = (...entries: readonly Entry[]): LogWrite => ({
  hardState: null,
  restored: null,
  entries,
});
const onlyFile = (folder: string): string => {
  const files = readdirSync(folder);
  assert.equal(files.length, 1, files.join());
  return join(folder, files[0]!);
};

async function reopen(folder: string): Promise<readonly string[]> {
  const log = await openLogFile(folder);
  await log.close();
  return log.content.entries.map(({ index, term }) => `${index}/${term}`);
}

test("after a restart the log has the latest entry at each index", async (t) => {
  const folder = newFolder(t);
  const first = await openLogFile(folder);
  const hardState = { term: 7, vote: "ns1/a" };
  await Promise.all([
    first.write(put(entry(1), entry(2), entry(3))),
    first.write({ ...put(entry(2, 2)), hardState }),
    first.write(put(entry(3, 2))),
  ]);
  await first.close();
  const second = await openLogFile(folder);
  assert.deepEqual(second.content.hardState, hardState);
  assert.equal(second.content.incarnation, first.content.incarnation);
  assert.deepEqual(second.content.entries, [entry(1), entry(2, 2), entry(3, 2)]);
  const snapshot = { index: 2, term: 2, members: { voters: ["ns1/a"], learners: [] } };
  await second.renew({ hardState, snapshot, entries: [entry(3, 2)] });
  await second.write(put(entry(4, 2)));
  await second.close();
  onlyFile(folder);
  assert.deepEqual(await reopen(folder), ["3/2", "4/2"]);
});

test("D2: wherever the last record is truncated, the earlier records are kept", async (t) => {
  const folder = newFolder(t);
  const log = await openLogFile(folder);
  await log.write(put(entry(1)));
  const size = log.size();
  await log.write(put(entry(2), entry(3)));
  await log.close();
  const file = onlyFile(folder);
  const whole = readFileSync(file);
  for (let cut = size; cut < whole.length; cut += 7) {
    const zeros = new Uint8Array(whole.length - cut);
    for (const tail of [new Uint8Array(0), zeros]) {
      rmSync(onlyFile(folder));
      writeFileSync(file, Buffer.concat([whole.subarray(0, cut), tail]));
      // Zeros may be what stood there.
      const isWhole = Buffer.concat([whole.subarray(0, cut), tail]).equals(whole);
      assert.deepEqual(await reopen(folder), isWhole ? ["1/1", "2/1", "3/1"] : ["1/1"], `${cut}`);
    }
  }
});

test("D2: a corrupt octet before the last record is refused, with advice", async (t) => {
  const folder = newFolder(t);
  const log = await openLogFile(folder);
  await log.write(put(entry(1)));
  const size = log.size();
  await log.write(put(entry(2)));
  await log.close();
  const file = onlyFile(folder);
  const whole = readFileSync(file);
  for (let at = 0; at < size; at += 5) {
    const wrong = Buffer.from(whole);
    wrong[at]! ^= 0x10;
    writeFileSync(file, wrong);
    await assert.rejects(openLogFile(folder), (error: Error) => {
      return error instanceof LogDamaged && /move the folder .* away/.test(error.message);
    });
  }
});

test("D3: after an error nothing more is written", async (t) => {
  const log = await openLogFile(newFolder(t));
  await log.close();
  await assert.rejects(log.write(put(entry(1)))!);
  await assert.rejects(log.write(put(entry(2)))!);
});

test("D2: a write that the disk has taken in part leaves no incomplete record", async (t) => {
  const folder = newFolder(t);
  const module = import.meta.resolve("../../../../src/cluster/raft/log-file.ts");
  const code = `
    const log = await (await import("${module}")).openLogFile(process.argv[1]);
    const put = (index, size) => log.write({
      hardState: null,
      restored: null,
      entries: [{ index, term: 1, kind: "data", data: new Uint8Array(size).fill(1) }],
    });
    await put(1, 10);
    await put(2, 100_000).catch((error) => console.log(error.code));`;
  const node = [process.execPath, "--input-type=module", "-e", code, folder];
  const said = execFileSync("sh", ["-c", 'ulimit -f 8; exec "$@"', "sh", ...node], {
    // The limit would also cut the files of caches and of coverage.
    env: { PATH: process.env["PATH"] },
  });
  assert.equal(String(said), "EFBIG\n");

  const log = await openLogFile(folder, undefined, () => assert.fail("the log has lost its end"));
  await log.close();
  assert.equal(log.content.entries.length, 1);
});
