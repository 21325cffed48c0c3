// SPDX-License-Identifier: Apache-2.0
/** Gives ids to the entries of the audit log that lack them. They are all in its first series. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readStamp, STAMP_PREFIX, STAMPS_PER_MS } from "../runtime/telemetry/audit-file.ts";
import type { Step } from "./step.ts";

/** The oldest first. */
const NAMES = [9, 8, 7, 6, 5, 4, 3, 2, 1].map((age) => `audit.${age}.jsonl`).concat("audit.jsonl");

export const auditIds: Step = {
  from: 5,
  name: "the audit log",
  run({ folder }) {
    // Stamps grow, also where the clock was set back.
    let stamp = 0;
    const addId = (line: string): string => {
      try {
        const entry = JSON.parse(line);
        const known = readStamp(entry.id);
        stamp = known ?? Math.max(stamp + 1, Date.parse(entry.at) * STAMPS_PER_MS || 0);
        return known === null ? JSON.stringify({ ...entry, id: STAMP_PREFIX + stamp }) : line;
      } catch {
        // A crash has cut the line off.
        return line;
      }
    };

    for (const file of NAMES.map((name) => join(folder, name)).filter(existsSync)) {
      const text = readFileSync(file, "utf8");
      const converted = text.split("\n").map(addId).join("\n");
      if (converted !== text) writeFileSync(file, converted);
    }
  },
};
