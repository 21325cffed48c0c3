// SPDX-License-Identifier: Apache-2.0
/** A store in a folder of its own, with texts as values. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { openStoreReader } from "../../../../src/state/store/reader.ts";
import type { Range, Write } from "../../../../src/state/store/transaction.ts";
import { openStoreWriter } from "../../../../src/state/store/writer.ts";

export function put(key: string, text: string | null, scope = "s"): Write {
  return { kind: "put", scope, key, value: text === null ? null : Buffer.from(text) };
}

export function createStore(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-store-"));
  const reader = openStoreReader(folder);
  const writer = openStoreWriter(folder, false);
  t.after(() => {
    for (const one of [reader, writer]) one.close();
    rmSync(folder, { recursive: true });
  });
  const commit = (writes: Write[], base = reader.head().version, reads: Range[] = []) =>
    writer.apply([{ base, reads, writes }])[0]!;
  const texts = (scope = "s") =>
    reader.list(scope).map(({ key, value }) => `${key}=${Buffer.from(value)}`);
  return { folder, reader, writer, commit, texts };
}
