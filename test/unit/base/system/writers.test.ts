// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { locateAddon } from "../../../../src/base/system/addon-file.ts";
import {
  createSecretHeaderCache,
  createTokenCache,
} from "../../../../src/runtime/net/token-file.ts";
import { createFolder } from "../../../support/control.ts";

const BUSY = "a program still has it open for writing";
const noAddon = locateAddon() === null && "no addon";

/** The first reading loads the addon, which the other user may not be allowed to open. */
const READER = `
  import { readRegular } from "${new URL("../../../../src/base/system/file.ts", import.meta.url)}";
  readRegular("/etc/passwd");
  if (process.env.READER) process.setuid(Number(process.env.READER));
  process.on("message", (file) => process.send(Buffer.from(readRegular(file)).toString()));`;

for (const [who, env, skip] of [
  ["its owner", {}, noAddon],
  ["another user", { READER: "65534" }, noAddon || (process.getuid!() !== 0 && "not root")],
  ["a process without the addon", { AZIMUTH_NATIVE: "off" }, false],
] as const) {
  test(`${who} reads a file only once its writer has closed it`, { skip }, async (t) => {
    const { folder, write } = createFolder(t);
    const [file, link, next] = ["list", "link", "next"].map((name) => join(folder, name));
    write("list", "old");
    fs.chmodSync(folder, 0o755);
    fs.chmodSync(file, 0o644);
    fs.symlinkSync(file, link);
    const reader = spawn(process.execPath, ["--input-type=module", "-e", READER], {
      env: { ...process.env, ...env },
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    t.after(() => reader.kill());
    const read = async (path: string) => reader.send(path) && (await once(reader, "message"))[0];
    assert.equal(await read(file), "old");

    let fd = fs.openSync(file, "w");
    fs.writeSync(fd, "half");
    assert.deepEqual([await read(file), await read(link)], [BUSY, BUSY]);
    fs.closeSync(fd);
    assert.equal(await read(file), "half");

    // An open file stays open when it is renamed, and its replacement does not inherit that.
    fd = fs.openSync(next, "w");
    fs.writeSync(fd, "next");
    assert.equal(await read(file), "half");
    fs.renameSync(next, file);
    fs.fchmodSync(fd, 0o644);
    assert.equal(await read(file), BUSY);
    write("next", "last");
    fs.chmodSync(next, 0o644);
    fs.renameSync(next, file);
    fs.writeSync(fd, "more");
    assert.equal(await read(file), "last");
    fs.closeSync(fd);
  });
}

test("half a secret is not used, and the whole is read after the close", { skip: noAddon }, (t) => {
  const { folder, write } = createFolder(t);
  const file = join(folder, "token");
  const [readToken, readHeader] = [createTokenCache(), createSecretHeaderCache()];
  const read = () => [readToken(file), readHeader({ header: "Key", file, isToken: false })];
  write("token", "old");
  assert.deepEqual(read(), ["old", "old"]);

  const fd = fs.openSync(file, "w");
  fs.writeSync(fd, "new");
  assert.deepEqual(read(), ["old", "old"]);
  fs.closeSync(fd);
  assert.deepEqual(read(), ["new", "new"]);
});
