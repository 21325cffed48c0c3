// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { receiveFile } from "../../../../src/base/system/receive-file.ts";
import { createFolder } from "../../../support/control.ts";

const octets = (text: string): Uint8Array => new TextEncoder().encode(text);
const sum = createHash("sha256").update("abcdef").digest("hex");

async function* parts(): AsyncGenerator<Uint8Array> {
  yield octets("abc");
  yield octets("def");
}

test("a file is written as it was sent, and its digest is compared", async (t) => {
  const file = `${createFolder(t).folder}/new/file`;
  assert.equal(await receiveFile(parts(), file, sum), null);
  assert.equal(readFileSync(file, "latin1"), "abcdef");
  assert.match((await receiveFile(parts(), file, "0".repeat(64)))!, new RegExp(`digest ${sum}$`));
});

test("R1: a file that is too large, or never ends, is aborted", async (t) => {
  const file = `${createFolder(t).folder}/file`;
  const limits = { sizeMax: 6, idleMs: 60_000, wholeMs: 60_000 };
  assert.equal(await receiveFile(parts(), file, sum, limits), null);
  assert.equal(
    await receiveFile(parts(), file, sum, { ...limits, sizeMax: 5 }),
    "it has more than 5 bytes",
  );
  async function* endless(): AsyncGenerator<Uint8Array> {
    yield octets("abc");
    await new Promise(() => {});
  }
  const late = "the rest of the file did not arrive in time";
  assert.equal(await receiveFile(endless(), file, sum, { ...limits, idleMs: 5 }), late);
  assert.equal(await receiveFile(endless(), file, sum, { ...limits, wholeMs: 5 }), late);
  async function* broken(): AsyncGenerator<Uint8Array> {
    yield octets("abc");
    throw new Error("aborted");
  }
  assert.equal(await receiveFile(broken(), file, sum), "aborted");
});
