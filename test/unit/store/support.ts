// SPDX-License-Identifier: Apache-2.0
/** A store in a folder of its own, with texts as values. */
import type { TestContext } from "node:test";
import { openStoreReader } from "../../../src/store/reader.ts";
import type { Range, Write } from "../../../src/store/transaction.ts";
import { openStoreWriter } from "../../../src/store/writer.ts";
import { createFolder } from "../../support/control.ts";

export function put(key: string, text: string | null, scope = "s"): Write {
  return { kind: "put", scope, key, value: text === null ? null : Buffer.from(text) };
}

export function createStore(t: TestContext) {
  const { folder } = createFolder(t);
  const reader = openStoreReader(folder);
  const writer = openStoreWriter(folder, false);
  t.after(() => [reader, writer].map((one) => one.close()));
  const commit = (writes: Write[], base = reader.head().version, reads: Range[] = []) =>
    writer.apply([{ base, reads, writes }])[0]!;
  const texts = (scope = "s") =>
    reader.list(scope).map(({ key, value }) => `${key}=${Buffer.from(value)}`);
  return { folder, reader, writer, commit, texts };
}
