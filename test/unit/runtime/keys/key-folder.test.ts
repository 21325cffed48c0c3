// SPDX-License-Identifier: Apache-2.0
/** Key files in a real folder. */
import assert from "node:assert/strict";
import { createPrivateKey } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { keyFileText } from "../../../../src/runtime/keys/key-file.ts";
import {
  findKeys,
  readKey,
  retireKey,
  writeKey,
  zoneFileName,
} from "../../../../src/runtime/keys/key-folder.ts";
import { generateKey } from "../../../../src/runtime/keys/key-pair.ts";
import { createFolder } from "../../../support/control.ts";

const APEX = "example.org.";
const [pair, other] = [generateKey(13, 256), generateKey(13, 257)];
const { id } = pair.key;

async function setUp(t: TestContext) {
  const { folder } = createFolder(t);
  await writeKey(folder, APEX, pair);
  const file = join(folder, "dnssec/example.org", `${id}.pem`);
  return { folder, file, read: () => readKey(folder, APEX, id) };
}

test("a key is saved as PKCS #8, readable only by its owner, and is found again with its flags", async (t) => {
  const { folder, file, read } = await setUp(t);
  assert.equal(statSync(file).mode & 0o777, 0o600);
  assert.equal(statSync(join(folder, "dnssec")).mode & 0o777, 0o700);
  assert.deepEqual(read(), pair.pkcs8);
  assert.deepEqual(findKeys(folder, APEX), { keys: [pair], faults: [], state: null });
  assert.deepEqual(findKeys(folder, "example.net."), { keys: [], faults: [], state: null });
  // As another program writes it.
  writeFileSync(file, createPrivateKey(readFileSync(file)).export({ type: "sec1", format: "pem" }));
  assert.deepEqual(read(), pair.pkcs8);
});

test("a file that is damaged, or has another key, is named and never replaced", async (t) => {
  const { folder, file, read } = await setUp(t);
  const text = readFileSync(file, "utf8");
  const line = text.split("\n")[6]!;
  const flipped = text.replace(line, [...line].reverse().join(""));
  for (const content of ["", text.slice(0, -60), flipped, keyFileText(APEX, other)]) {
    writeFileSync(file, content);
    const found = read();
    assert.ok("key" in found && found.key === "DNSSEC_KEY_DAMAGED" && found.detail.includes(file));
    assert.deepEqual(findKeys(folder, APEX).faults, [found]);
    await assert.rejects(writeKey(folder, APEX, pair), { fault: found });
    await retireKey(folder, APEX, id);
    assert.equal(readFileSync(file, "utf8"), content);
  }
  rmSync(file);
  assert.partialDeepStrictEqual(read(), { key: "DNSSEC_KEY_MISSING", place: { file } });
  mkdirSync(file);
  assert.partialDeepStrictEqual(read(), { key: "DNSSEC_KEY_UNREADABLE", place: { file } });
});

test("a retired key is not found for adoption, but can be read", async (t) => {
  const { folder, read } = await setUp(t);
  await retireKey(folder, APEX, id);
  assert.deepEqual(findKeys(folder, APEX).keys, []);
  assert.deepEqual(read(), pair.pkcs8);
});

test("each zone has a folder of its own, whatever its name", () => {
  const long = `${"/".repeat(63)}.`.repeat(3);
  const names = [".", "a/b.", "a%2fb.", "\\.a.", `${long}a.`, `${long}b.`].map(zoneFileName);
  assert.equal(new Set(names).size, names.length);
  for (const name of names) assert.match(name, /^[^./][^/]{0,254}$/);
});
