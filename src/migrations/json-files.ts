// SPDX-License-Identifier: Apache-2.0
/** The steps for small files. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LATENCIES_FILE_NAME } from "../features/latency/file.ts";
import { RESTORED_NAME, RESTORED_TEXT } from "../reconciler/reload/first-start.ts";
import type { Step } from "./step.ts";

type Document = Readonly<Record<string, unknown>>;

/** Format 4 and those before it compared the measured latencies, and format 5 had no `forgotten`. */
export const latencies: Step = {
  from: 5,
  name: "the latencies",
  run({ folder }) {
    convertJson(join(folder, LATENCIES_FILE_NAME), (old) =>
      "forgotten" in old ? null : { compared: old["latencies"], ...old, forgotten: [] },
    );
  },
};

/** An empty one makes a start migrate the folder (src/state/files/format.ts). */
export const restoredMark: Step = {
  from: 6,
  name: "the mark of a restore",
  run({ folder }) {
    const file = join(folder, RESTORED_NAME);
    if (existsSync(file) && readFileSync(file).length === 0) writeFileSync(file, RESTORED_TEXT);
  },
};

/** `convert` returns null for a file that stays. A damaged one is left to its reader. */
function convertJson(file: string, convert: (old: Document) => object | null): void {
  if (!existsSync(file)) return;
  const text = readFileSync(file, "utf8");

  let converted: object | null;
  try {
    converted = convert(JSON.parse(text));
  } catch {
    return;
  }
  if (converted !== null) writeFileSync(file, `${JSON.stringify(converted)}\n`);
}
