// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { appendFileSync, existsSync, readFileSync, renameSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createAppendLog, openAsyncAppendLog } from "../../../../src/state/files/append-log.ts";
import { createFolder } from "../../../support/control.ts";

for (const isDurable of [true, false]) {
  test(`A1, A2: a record follows the last complete one (durable: ${isDurable})`, (t) => {
    const path = join(createFolder(t).folder, "logs/a");
    const log = createAppendLog(path, { size: 0, isDurable });
    log.rewrite(Buffer.from("head "));
    assert.equal(statSync(path).mode & 0o777, 0o600);
    appendFileSync(path, "the rest of a failed write");
    log.append(Buffer.from("one "));
    renameSync(path, `${path}.away`);
    assert.throws(() => log.append(Buffer.from("two")), /ENOENT/);
    renameSync(`${path}.away`, path);
    log.append(Buffer.from("two"));
    assert.deepEqual([readFileSync(path, "utf8"), log.size], ["head one two", 12]);
    log.remove();
    assert.deepEqual([existsSync(path), log.size], [false, 0]);
  });
}

test("an asynchronous log continues an existing file", async (t) => {
  const path = createFolder(t).write("a", "head ");
  const log = await openAsyncAppendLog(path, 5);
  await log.append(Buffer.from("one "));
  await log.append(Buffer.from("two"));
  await log.close();
  await assert.rejects(log.append(Buffer.from("late")));
  assert.deepEqual([readFileSync(path, "utf8"), log.size], ["head one two", 12]);
});
