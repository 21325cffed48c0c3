// SPDX-License-Identifier: Apache-2.0
/** Runs single steps of the migration. */
import assert from "node:assert/strict";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { readStamps } from "../../../src/migrations/copy.ts";
import type { Step } from "../../../src/migrations/step.ts";
import { createFolder } from "../control.ts";
import { copySample } from "./samples.ts";

/** Returns a copy of the state folder of a sample. */
export function copyState(t: TestContext, sample: string): string {
  const { folder } = createFolder(t);
  copySample(sample, folder);
  return join(folder, "state");
}

/** Returns the warnings. It also checks that a second run writes nothing. */
export async function runStep({ run }: Step, folder: string): Promise<string[]> {
  const warnings: string[] = [];
  const draft = { folder, stateFolder: folder, configFile: "" };
  await run({ ...draft, warn: (text) => warnings.push(text) });

  // A reader of a store creates an empty write-ahead log.
  const listFiles = () => [...readStamps(folder)].filter(([name]) => !name.endsWith("-wal"));
  const files = listFiles();
  await run({ ...draft, warn() {} });
  assert.deepEqual(listFiles(), files);
  return warnings;
}
