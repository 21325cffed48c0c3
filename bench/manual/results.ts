// SPDX-License-Identifier: Apache-2.0
/**
 * The published results. bench/results/manual.json names the file of each part, so that other runs in the
 * same folder do not change the manual.
 */
import { copyFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { RESULTS } from "../support/kit.ts";
import { PART_NAMES, type PartName } from "./parts.ts";

export interface Result {
  /** Name of the file, without its folder. */
  readonly file: string;
  readonly command: string;
  readonly environment: Readonly<Record<string, unknown>>;
  /** Each benchmark has its own format. */
  readonly results: unknown;
}

export type Results = Readonly<Record<PartName, Result>>;

const INDEX = "manual.json";

function readIndex(folder: string): Record<PartName, string> {
  return JSON.parse(readFileSync(join(folder, INDEX), "utf8"));
}

export function readResult(path: string): Result {
  return { ...JSON.parse(readFileSync(path, "utf8")), file: basename(path) };
}

/** A part that was never run is missing. */
export function readPublished(folder = RESULTS): Results {
  const index = readIndex(folder);
  const measured = PART_NAMES.filter((name) => name in index);
  const entries = measured.map((name) => [name, readResult(join(folder, index[name]))]);
  return Object.fromEntries(entries);
}

/** Makes the file at `path` the result of a part. Removes the former one unless another part uses it. */
export function publish(name: PartName, path: string, folder = RESULTS): void {
  const index = readIndex(folder);
  const former = index[name];
  index[name] = basename(path);
  copyFileSync(path, join(folder, index[name]));
  writeFileSync(join(folder, INDEX), `${JSON.stringify(index, null, 2)}\n`);
  if (former && !Object.values(index).includes(former)) rmSync(join(folder, former));
}
