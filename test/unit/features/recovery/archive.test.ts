// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import tar from "tar-stream";
import {
  BadArchive,
  collectContent,
  memberName,
  readArchive,
  writeArchive,
} from "../../../../src/features/recovery/archive.ts";
import { createFolder } from "../../../support/control.ts";

const ABOUT = { version: "1", madeAt: "now", name: "ns1", config: "/etc/azimuth.yaml" };

async function sample(t: TestContext, isCompressed = false): Promise<string> {
  const file = join(createFolder(t).folder, "backup");
  await writeArchive(file, isCompressed, ABOUT, async (add) => {
    for (const [path, text] of Object.entries({ a: "first", empty: "", "b/c": "second" })) {
      const member = {
        area: "state",
        path,
        size: text.length,
        mode: 0o600,
        uid: 0,
        gid: 0,
      } as const;
      await add(member, [Buffer.from(text)]);
    }
  });
  return file;
}

async function read(file: string): Promise<readonly string[]> {
  const found: string[] = [];
  await readArchive(file, async (member, content) => {
    found.push(`${memberName(member)}=${await collectContent(content)}`);
  });
  return found;
}

const refuses = (file: string, reason: RegExp) =>
  assert.rejects(read(file), (error) => error instanceof BadArchive && reason.test(error.message));

test("an archive is read back, compressed or not, and is readable only by its owner", async (t) => {
  for (const isCompressed of [false, true]) {
    const file = await sample(t, isCompressed);
    assert.deepEqual(await read(file), ["state/a=first", "state/empty=", "state/b/c=second"]);
    assert.equal(statSync(file).mode & 0o777, 0o600);
  }
});

test("a truncated or modified archive is refused", async (t) => {
  const { folder, write } = createFolder(t);
  const whole = readFileSync(await sample(t));
  const end = whole.lastIndexOf("}");
  for (let size = 0; size < end; size += 256)
    await refuses(write("cut", whole.subarray(0, size)), /./);
  const packed = readFileSync(await sample(t, true));
  await refuses(write("cut.gz", packed.subarray(0, -20)), /damaged/);
  const edited = (from: string, to: string) =>
    write("edited", Buffer.from(whole.toString("latin1").replace(from, to), "latin1"));
  await refuses(edited("second", "secant"), /state\/b\/c is damaged/);
  await refuses(edited('"format": 1', '"format": 2'), /later version/);
  await refuses(write("rest", whole.subarray(1024)), /state\/a is missing/);
  await refuses(write("text", "no archive ".repeat(100)), /not a backup/);
  await refuses(join(folder, "none"), /cannot be read/);
});

test("paths that escape the folder, and links, are refused", async (t) => {
  const { write } = createFolder(t);
  const headers: readonly Parameters<tar.Pack["entry"]>[0][] = [
    ...["/state/a", "state/../a", "../a", "state//a", "other/a"].map((name) => ({ name })),
    { name: "state/a", type: "symlink", linkname: "b" },
    { name: "state/a", type: "link", linkname: "b" },
  ];
  for (const header of headers) {
    const pack = tar.pack();
    pack.entry(header, "");
    pack.finalize();
    await refuses(
      write("odd", await buffer(pack as never)),
      /not valid in a backup|not a regular file/,
    );
  }
});
